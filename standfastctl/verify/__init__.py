"""What verifies a cluster: the runner of the checks in tests/verify/, and the preflight."""
