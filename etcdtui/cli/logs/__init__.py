"""The logs command."""
