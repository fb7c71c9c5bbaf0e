"""What monitoring keeps on this machine between runs."""
