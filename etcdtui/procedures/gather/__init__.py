"""Writes one archive about a cluster, for a support case or a colleague."""
