"""What runs on the hosts, and what a client of the cluster imports.

The top level is the library, for applications: `from standfast.feed import Feed` sends records that
must not be lost. `collector` stores them, and `host` has the services beside the servers; both are
run as subcommands of `standfast` (see `standfast --help`). All three build on `common`.
"""

__version__ = "1.0.0"
