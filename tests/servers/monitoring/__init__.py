"""Prometheus' own tools, and a browser, on what Standfast gives them."""
