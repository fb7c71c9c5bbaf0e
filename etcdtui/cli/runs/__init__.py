"""Runs a procedure on the command line: prints its plan and progress, and answers its questions."""
