"""The way from ZooKeeper to KRaft: its stages, and what must be the same afterwards."""
