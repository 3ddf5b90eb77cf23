"""The queries to a running cluster and its machines, shared by all commands."""
