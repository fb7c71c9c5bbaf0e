"""Installed etcd versions as test parameters."""

from tests.data.record import find_etcd_binaries

ETCD_DIRECTORIES = find_etcd_binaries()
VERSIONS = list(ETCD_DIRECTORIES)
