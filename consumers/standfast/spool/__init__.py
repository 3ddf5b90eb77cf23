"""The spool: a feed's records on the local disk, until the cluster has acknowledged them."""
