"""Calling a user's function for each record. Nothing here needs a broker."""
