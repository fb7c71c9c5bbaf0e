"""Retires and provides hosts on bare metal, through the Kubernetes API alone."""
