"""Local child processes, mainly etcd, which are cleaned up no matter how etcdtui exits."""
