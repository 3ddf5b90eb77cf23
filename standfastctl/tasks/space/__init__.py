"""`prune --records`: the way out of disks that Kafka has filled."""
