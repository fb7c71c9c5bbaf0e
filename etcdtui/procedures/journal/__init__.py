"""Write and read the append-only record of every run."""
