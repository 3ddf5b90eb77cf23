"""A KRaft cluster's metadata: its log's records, the state that they add up to, its controllers."""
