"""Follows the detached jobs on the hosts, and cleans up after them."""
