"""A collector's configuration, and made-up topic ids."""

GOOD = """
name = "collector"
group = "collector"
instance = "kafka1"
topics = ["trades"]
dead_letter = "trades.dead-letter"
canary = "standfast.canary"
bootstrap = ["198.18.0.11:9092"]
state = "/tmp"
consumer = "consumer.properties"
[sink]
kind = "postgresql"
host = "198.18.0.21"
database = "standfast"
user = "standfast"
passfile = "/etc/standfast/archive/current/pgpass"
"""


class FakeIds:
    def __init__(self, *_: object) -> None:
        self.new: dict[str, str] = {}
        self.doubted = False

    def doubt(self) -> None:
        self.doubted = True

    def of(self, topic: str) -> str:
        return self.new.get(topic, "id-1")

    def changed(self) -> dict[str, str]:
        new, self.new = self.new, {}
        return new
