"""Copies a backup to this machine, from a host or from a store."""
