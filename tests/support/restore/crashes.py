"""A fixture that replaces checksums and fsync in tests that run a simulated restore many times."""

from __future__ import annotations

import pytest

from etcdtui.procedures.restore.steps import run_script
from tests.restoring import decided


@pytest.fixture(autouse=True)
def digest(monkeypatch: pytest.MonkeyPatch) -> None:
    sums = {f"{decided().restore_directory}/{f.name}": f.sha256 for f in decided().backup.files}
    monkeypatch.setattr(run_script, "compute_digest_on_host", lambda runner, sudo, path: sums[path])
    # These tests write thousands of journal lines. The journal's own tests cover durability.
    monkeypatch.setattr("os.fsync", lambda descriptor: None)
