"""The steps of a replacement, by subject."""
