"""What happened to a cluster, as one entry for each fault or piece of work. Start with ``build``."""
