"""`standfastctl destroy`: take a cluster off its machines."""
