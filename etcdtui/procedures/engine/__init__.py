"""The engine that runs a plan: checks, confirmations, jobs on hosts, locks, and resuming."""
