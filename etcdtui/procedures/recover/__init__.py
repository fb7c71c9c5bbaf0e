"""Putting deleted objects back from a backup, through the Kubernetes API."""
