"""Parsers for the logs of etcd and of the services that run it."""
