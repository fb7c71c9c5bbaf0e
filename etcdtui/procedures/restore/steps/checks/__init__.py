"""The steps of a restore that only check."""
