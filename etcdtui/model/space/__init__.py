"""The keys of a database as a tree that can be explored by size."""
