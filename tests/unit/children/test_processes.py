"""Finding processes, to end what was started."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from etcdtui.children import processes
from tests.waiting import GIVE_UP, HANGS, until


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="this system has no /proc")
def test_they_are_found_without_ps(tmp_path, monkeypatch):
    """Small images have none."""
    mark = f"ETCDTUI_TEST={os.getpid()}"
    environment = {**os.environ, "ETCDTUI_TEST": str(os.getpid()), "HOME": "/a folder/home"}
    with subprocess.Popen(["sleep", str(HANGS)], env=environment) as child:
        monkeypatch.setenv("PATH", str(tmp_path))
        try:
            assert child.pid in processes.family([os.getpid()])
            assert until(lambda: processes.carrying(mark, "HOME=/a folder/")) == [child.pid]
            assert processes.carrying(mark, "HOME=/elsewhere/") == []
            assert not processes.wait_gone([child.pid], 0)
        finally:
            child.kill()
        assert processes.wait_gone([child.pid], GIVE_UP)
