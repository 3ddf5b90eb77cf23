"""`fab status`."""
