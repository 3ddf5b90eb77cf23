"""For applications: add up the tallies of sinks, and compare them with a ledger."""
