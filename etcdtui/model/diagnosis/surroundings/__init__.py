"""Faults around a working etcd: of the API servers, and of the pod that should be running it."""
