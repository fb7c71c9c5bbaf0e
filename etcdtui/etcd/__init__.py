"""Commands, output formats and protocols of etcd. Nothing in this package opens a socket."""
