"""A simulated OpenShift control plane with real etcd, real SSH and a small API server."""
