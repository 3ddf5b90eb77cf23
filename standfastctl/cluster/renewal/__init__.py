"""Certificate renewal: when an identity is due, and how a machine gets a new one."""
