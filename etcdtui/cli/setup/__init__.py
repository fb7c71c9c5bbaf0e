"""The init command: the entry of a cluster, and its nightly backup."""
