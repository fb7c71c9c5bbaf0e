"""Graphs of the members' metrics over time."""
