"""A large cluster behind a slow link, beside version 0.6.0."""
