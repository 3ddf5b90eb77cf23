"""The services and commands that run beside the brokers and voters."""
