"""Hosts that a restore takes to be off, and that come back while it runs."""
