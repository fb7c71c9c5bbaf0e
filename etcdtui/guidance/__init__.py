"""Tells the user why something is refused and what to do next."""
