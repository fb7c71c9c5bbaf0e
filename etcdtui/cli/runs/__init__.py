"""A procedure on the command line: its plan, its questions and its progress as lines."""
