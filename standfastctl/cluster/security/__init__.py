"""Who is who in a cluster whose connections are TLS, and what each may do."""
