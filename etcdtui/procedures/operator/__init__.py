"""Waiting for the operators of the static pods, for every procedure that depends on them."""
