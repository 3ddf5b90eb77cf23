"""Generates the reference pages, the dashboards and the inventory's schema."""
