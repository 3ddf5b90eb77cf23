"""Kafka's wire protocol, for the requests that librdkafka lacks or cannot be trusted with."""
