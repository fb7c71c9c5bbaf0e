"""Installed etcd versions as test parameters."""

from __future__ import annotations

import pytest

from tests.data.record import find_etcd_binaries

ETCD_DIRECTORIES = find_etcd_binaries()
VERSIONS = list(ETCD_DIRECTORIES)
# For slow tests: the versions between the oldest and the newest are `long`.
MARKED_VERSIONS = [
    pytest.param(version, marks=pytest.mark.long if version in VERSIONS[1:-1] else ()) for version in VERSIONS
]
