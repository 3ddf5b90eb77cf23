"""What a sink lacks of the log: found, named and brought back."""
