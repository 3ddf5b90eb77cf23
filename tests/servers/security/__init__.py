"""One voter and one broker with TLS. The files go on from each other, by their names."""
