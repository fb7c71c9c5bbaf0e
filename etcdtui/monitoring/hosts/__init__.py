"""Discovers the hosts of a cluster, and manages how each is reached."""
