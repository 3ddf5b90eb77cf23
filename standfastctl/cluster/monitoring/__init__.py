"""What Prometheus and Grafana are given: the agents' allow-list, rules, targets, dashboards."""
