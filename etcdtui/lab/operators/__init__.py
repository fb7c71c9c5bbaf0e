"""Simulated operators: those of etcd and the other static pods, and the Machine API.

The etcd operator follows the one of OpenShift 4.20. Its delays are shorter; its order is the same.
"""
