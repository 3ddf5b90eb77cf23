"""The off-site copy: the project folder for it, its check, and the restore from it."""
