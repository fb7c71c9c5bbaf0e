"""Installed etcd versions as test parameters; older ones are only used in drills."""

from __future__ import annotations

import pytest

from tests.data.record import find_etcd_binaries

ETCD_DIRECTORIES = find_etcd_binaries()
VERSIONS = [
    pytest.param(
        version, id=version, marks=() if version == list(ETCD_DIRECTORIES)[-1] else pytest.mark.drill
    )
    for version in ETCD_DIRECTORIES
]
