"""The hosts of a cluster: which there are, and how each is reached."""
