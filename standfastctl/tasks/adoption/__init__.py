"""`standfastctl adopt`: take over a Kafka that somebody else installed."""
