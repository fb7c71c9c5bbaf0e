"""The objects in a backup: decrypted, decoded, and written as manifests."""
