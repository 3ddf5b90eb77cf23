"""Every setting: what it is called, what it may be, what is written, and why."""
