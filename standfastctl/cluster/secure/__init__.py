"""From plaintext to TLS while the cluster runs: the stages, and which of them comes next."""
