"""What must hold before a cluster is called healthy, beyond the fact that its members respond."""
