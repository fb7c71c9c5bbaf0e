"""Trust and proxies for every HTTP connection: to the API, Nexus and S3."""
