"""Simulated operators for etcd, the other static pods and the Machine API.

The etcd operator is modeled on the one in OpenShift 4.20. It acts in the same order, with shorter delays.
"""
