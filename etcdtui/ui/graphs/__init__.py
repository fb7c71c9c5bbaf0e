"""Figures of the members over time, as graphs."""
