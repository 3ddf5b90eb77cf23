"""What machines need beside Standfast's own changes: reboots, Debian's packages, disk space."""
