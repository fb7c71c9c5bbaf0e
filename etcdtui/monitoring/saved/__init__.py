"""Opens saved files as one more source of a view. Nothing here connects, runs a command or writes."""
