"""Injects real faults into real etcd and scores ``etcdtui diagnose``. Needs root; see ``__main__``."""
