"""Installed etcd versions as test parameters; older ones are only used in drills."""

from __future__ import annotations

import pytest

from tests.data.record import found_binaries

FOUND = found_binaries()
VERSIONS = [
    pytest.param(version, id=version, marks=() if version == list(FOUND)[-1] else pytest.mark.drill)
    for version in FOUND
]
