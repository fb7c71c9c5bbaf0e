"""A fixture that replaces checksums and fsync in tests that run a simulated restore many times."""

from __future__ import annotations

import pytest

from etcdtui.procedures.restore.steps import run_script
from tests.support.restore.fake_restore import make_two_node_decision


@pytest.fixture(autouse=True)
def fake_digests_and_fsync(monkeypatch: pytest.MonkeyPatch) -> None:
    sums = {
        f"{make_two_node_decision().restore_directory}/{f.name}": f.sha256
        for f in make_two_node_decision().backup.files
    }
    monkeypatch.setattr(run_script, "compute_digest_on_host", lambda runner, sudo, path: sums[path])
    # These tests write thousands of journal lines. The journal's own tests cover durability.
    monkeypatch.setattr("os.fsync", lambda descriptor: None)
