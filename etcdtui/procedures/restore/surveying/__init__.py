"""Reads the hosts and their data before a restore is planned."""
