"""`standfast collect`: reads topics into a sink, nothing lost and nothing twice."""
