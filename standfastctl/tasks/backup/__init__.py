"""`fab backup` and `fab restore`."""
