"""The files of a host: rendered into sets, read back, and compared."""
