"""Real faults on real etcd, and what ``etcdtui diagnose`` makes of them. Needs root; see ``__main__``."""
