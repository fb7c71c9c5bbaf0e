"""Log entries, and how they are stored, filtered, folded and summarized."""
