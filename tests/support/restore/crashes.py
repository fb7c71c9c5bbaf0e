"""Shared by several test files: TODO describe (from test_restore_crashes.py)."""

from __future__ import annotations

import pytest

from etcdtui.procedures.restore.steps import run_script
from tests.restoring import decided


@pytest.fixture(autouse=True)
def digest(monkeypatch: pytest.MonkeyPatch) -> None:
    sums = {f"{decided().restore_directory}/{f.name}": f.sha256 for f in decided().backup.files}
    monkeypatch.setattr(run_script, "compute_digest_on_host", lambda runner, sudo, path: sums[path])
    # Thousands of lines: that each is on the disk is a matter of the journal's own tests.
    monkeypatch.setattr("os.fsync", lambda descriptor: None)
