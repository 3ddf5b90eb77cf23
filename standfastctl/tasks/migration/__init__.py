"""`standfastctl migrate`."""
