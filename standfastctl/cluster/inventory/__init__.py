"""From the YAML file to a checked Cluster, or to every problem in it."""
