"""`fab audit` and `fab refill`."""
