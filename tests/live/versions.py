"""Installed etcd versions as test parameters."""

from __future__ import annotations

from tests.data.record import find_etcd_binaries

ETCD_DIRECTORIES = find_etcd_binaries()
VERSIONS = list(ETCD_DIRECTORIES)
