"""The maintenance command: the question about one node, its preparation, and the rolling run."""
