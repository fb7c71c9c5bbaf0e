"""A large cluster behind a slow link."""
