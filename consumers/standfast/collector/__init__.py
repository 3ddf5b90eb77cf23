"""The collector: reads topics into sinks, and audits and refills them."""
