"""Whether machines are fit to be deployed on: what `make preflight` says."""
