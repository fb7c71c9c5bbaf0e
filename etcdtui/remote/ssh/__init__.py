"""SSH with paramiko: configuration, host keys, login, connection pool."""
