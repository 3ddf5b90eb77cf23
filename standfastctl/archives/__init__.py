"""Builds what the deploy sends to hosts: Kafka, ZooKeeper and the Python programs, all pinned.

A command builds the ones that it needs, where they are not up to date:

    build/dist/kafka-VERSION.tar      libs/ bin/ config/; one for each mode
    build/dist/zookeeper-VERSION.tar  libs/ bin/ conf/
    build/dist/host-cp311.tar         bin/standfast lib/, for the Python of the release SUITE

`python -m standfastctl.archives` builds them all. For developers, `--names` holds
cluster/settings/names/ against what was built, which needs Java; `--relock` needs Maven too.
"""
