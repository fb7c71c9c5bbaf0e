"""Finding the processes that were started, in order to stop them."""

import os
import subprocess
from pathlib import Path

import pytest

from etcdtui.child_processes import processes
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, poll_until


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="this system has no /proc")
def test_processes_are_found_without_ps(tmp_path, monkeypatch):
    """Small container images do not have ps."""
    mark = f"ETCDTUI_TEST={os.getpid()}"
    environment = {**os.environ, "ETCDTUI_TEST": str(os.getpid()), "HOME": "/a folder/home"}
    with subprocess.Popen(["sleep", str(HANG_SECONDS)], env=environment) as child:
        monkeypatch.setenv("PATH", str(tmp_path))
        try:
            assert child.pid in processes.list_process_tree([os.getpid()])
            assert poll_until(lambda: processes.find_processes_with_variable(mark, "HOME=/a folder/")) == [
                child.pid
            ]
            assert processes.find_processes_with_variable(mark, "HOME=/elsewhere/") == []
            assert not processes.wait_for_exit([child.pid], 0)
        finally:
            child.kill()
        assert processes.wait_for_exit([child.pid], WAIT_TIMEOUT)
