"""Metal3, which manages the servers of a bare-metal cluster. No I/O."""
