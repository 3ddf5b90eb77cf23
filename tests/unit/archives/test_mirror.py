"""The real pip at a mirror on loopback that does not let it in."""

import ssl
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from standfastctl.archives import pytree
from standfastctl.archives.errors import BuildError
from tests import needs


class Mirror(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(401)


@pytest.mark.parametrize(
    ("scheme", "says"), [("http", r"refused the login \(HTTP 401\)"), ("https", "PIP_CERT")]
)
def test_the_login_or_the_certificate_is_named(scheme, says, tmp_path):
    needs.programs(openssl="openssl")
    with HTTPServer(("127.0.0.1", 0), Mirror) as server:
        if scheme == "https":
            make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=mirror -keyout key -out crt"
            subprocess.run(make.split(), cwd=tmp_path, check=True, capture_output=True)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(tmp_path / "crt", tmp_path / "key")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        index = f"--index-url={scheme}://ci:hunter2@127.0.0.1:{server.server_port}/simple"
        words = ["download", index, "--retries=0", f"--dest={tmp_path}", "kazoo==2.10.0"]
        with pytest.raises(BuildError, match=says) as error:
            pytree.pip(words, "requirements.txt", {"PIP_CONFIG_FILE": "/dev/null"})
        server.shutdown()
    assert "hunter2" not in str(error.value)
