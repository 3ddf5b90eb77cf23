"""`standfastctl consumer`: pause, resume and roll back a consumer."""
