"""The guest's time server: `python -m standfastctl.lab.time_server ADDRESS`, in the lab's network.

It only reads this machine's clock. A real time daemon could set it.
"""

import socket
import struct
import sys
import time

SECONDS_1900_TO_1970 = 2_208_988_800
PACKET_BYTES = 48


def answer(request: bytes, now: float) -> bytes:
    """Return the reply of a stratum 1 server (RFC 4330) at the Unix time `now`."""
    stamp = int((now + SECONDS_1900_TO_1970) * 2**32) % 2**64
    version, poll, sent = request[0] & 0b111000, request[2], request[40:PACKET_BYTES]
    head = struct.pack("!BBBb8x4s", version | 4, 1, poll, -10, b"LOCL")
    return head + struct.pack("!Q8sQQ", stamp, sent, stamp, stamp)


def serve(address: str) -> None:
    """Answer until killed."""
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((address, 123))
        while True:
            request, client = server.recvfrom(PACKET_BYTES)
            if len(request) == PACKET_BYTES:
                server.sendto(answer(request, time.time()), client)


if __name__ == "__main__":
    serve(sys.argv[1])
