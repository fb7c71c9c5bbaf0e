"""Remote access: running commands and moving files on hosts, the Kubernetes API, and the pipe to etcd."""
