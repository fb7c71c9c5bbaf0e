"""Diagnosis of one unhealthy member: the rules that turn probe results into a cause and advice."""
