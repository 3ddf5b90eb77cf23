"""Reassignment of replicas: an even spread with the fewest bytes moved, and a drain."""
