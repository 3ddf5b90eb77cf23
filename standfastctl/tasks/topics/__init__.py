"""`standfastctl records`, `move-consumer` and `delete-topic`."""
