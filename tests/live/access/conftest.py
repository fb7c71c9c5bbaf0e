"""Fixtures for the tests of access."""

import tempfile
from collections.abc import Iterator

import pytest


@pytest.fixture
def short_state_directory(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """pytest's own directories are too long for the path of a socket."""
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        monkeypatch.setenv("XDG_STATE_HOME", directory)
        yield
