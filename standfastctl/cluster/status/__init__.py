"""How a cluster is, in one word, and why: what `fab status` says."""
