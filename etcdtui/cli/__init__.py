"""The command line: the non-interactive commands, and the code that starts the dashboard."""
