"""Reads what people paste into a ticket: the output of etcdctl and oc, among prompts, logs and remarks."""
