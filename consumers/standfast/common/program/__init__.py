"""Starting a user's program with its variables."""
