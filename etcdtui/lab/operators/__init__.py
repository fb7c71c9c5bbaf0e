"""Simulated operators for etcd, the other static pods and the Machine API.

They act in the same order as the real ones, with shorter delays. Each rule is written from the source in
github.com/openshift, never from what etcdtui expects, and names the release branches that were read. The
releases between those are assumed to agree.
"""
