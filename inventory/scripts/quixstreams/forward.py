"""Quix Streams, at least once: `python3 forward.py TOPIC` copies each record to TOPIC.

Put your own steps before `to_topic`. See docs/develop/frameworks.md.
"""

import os
import sys
from pathlib import Path

from quixstreams import Application

from standfast.clients import read_properties

(TARGET,) = sys.argv[1:]
NAME = os.environ["STANDFAST_NAME"]

reading = read_properties(Path(os.environ["STANDFAST_CONSUMER"]))  # both files have TLS
app = Application(
    os.environ["STANDFAST_BOOTSTRAP"],
    consumer_group=NAME,
    auto_offset_reset="earliest",  # its default, latest, overrides the file's setting
    consumer_extra_config={
        **reading,
        "max.poll.interval.ms": int(reading["max.poll.interval.ms"]),  # it calculates with this
        "group.instance.id": f"{NAME}-{os.environ['STANDFAST_INSTANCE']}",
    },
    producer_extra_config=read_properties(Path(os.environ["STANDFAST_PRODUCER"])),
    commit_interval=1,
    auto_create_topics=False,
    state_dir=os.environ["STANDFAST_STATE"],
    # No on_…_error callback: one that returns True commits past the failure.
)
target = app.topic(TARGET, value_serializer="bytes")
for name in os.environ["STANDFAST_TOPICS"].split(","):
    app.dataframe(app.topic(name, value_deserializer="bytes")).to_topic(target)

if __name__ == "__main__":
    app.run()
