"""The relay: takes records over HTTP from applications on this machine, and spools them."""
