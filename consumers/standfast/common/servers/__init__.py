"""Questions to Kafka and ZooKeeper, each with a deadline."""
