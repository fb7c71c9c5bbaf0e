"""Recovers deleted objects from a backup through the Kubernetes API."""
