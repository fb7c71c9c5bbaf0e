"""Reboots of control plane nodes: one that the user attends, one for a script, or all of them in turn."""
