"""`fab roll` and `fab prune`."""
