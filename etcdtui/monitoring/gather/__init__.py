"""Collects what goes into the archive of ``etcdtui gather``, and stores the view in it."""
