"""Reads logs from a cluster or from files, and keeps a view of them current."""
