"""The lock on the hosts that keeps two users apart."""
