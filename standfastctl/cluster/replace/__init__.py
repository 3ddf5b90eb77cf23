"""The replacement of a machine that died for good: its preconditions and its progress."""
