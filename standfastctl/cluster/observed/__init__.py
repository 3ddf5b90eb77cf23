"""What was seen of a running cluster, as typed data. Nothing is judged here."""
