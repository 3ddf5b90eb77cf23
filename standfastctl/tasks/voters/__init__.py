"""`fab move-voter`: the running ensemble gets the inventory's voters, one at a time."""
