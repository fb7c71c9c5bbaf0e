"""Figures of the members over time: latency, load, growth, and what Prometheus has recorded."""
