"""What the library, the collector and the hosts' services share."""
