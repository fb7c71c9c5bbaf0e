"""The cluster's data: its size, its growth, its copies and its backups."""
