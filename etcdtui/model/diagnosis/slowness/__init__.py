"""The rules that explain why a member is slow."""
