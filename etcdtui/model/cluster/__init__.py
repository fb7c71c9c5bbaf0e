"""The state of a cluster at one instant: members, quorum, health, latency, hosts and the API."""
