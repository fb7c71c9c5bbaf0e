"""Leadership and key hashes of members."""
