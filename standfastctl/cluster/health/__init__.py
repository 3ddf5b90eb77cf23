"""Health checks on a snapshot. Each returns findings; an empty list means healthy."""
