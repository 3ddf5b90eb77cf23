"""What is decided about a running cluster that Standfast is to take over. Pure."""
