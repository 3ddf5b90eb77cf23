"""`fab plan`."""
