"""Format runs and incidents as text for people."""
