"""What Standfast's own services count and measure, as files for node_exporter."""
