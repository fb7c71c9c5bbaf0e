"""Member metrics over time: latency, load, growth, and what Prometheus has recorded."""
