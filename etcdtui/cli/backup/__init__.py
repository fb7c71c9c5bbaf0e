"""Commands for backups: take, list, prune, fetch, verify and rehearse."""
