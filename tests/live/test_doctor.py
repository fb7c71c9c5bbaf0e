"""``etcdtui doctor`` on a lab."""

import json
import os
import subprocess
import sys

import pytest

from tests.live.labs import Lab

pytestmark = pytest.mark.live


def test_doctor_names_the_troubles_of_a_lab_once_each(tmp_path):
    with Lab(keys=100) as lab:
        lab.run_action("stop-ssh", "masternode2")
        lab.run_action("no-script", "masternode3")
        command = [sys.executable, "-m", "etcdtui", "doctor", "--json", "--config", lab.config]
        done = subprocess.run(
            command, env={**os.environ, "XDG_STATE_HOME": str(tmp_path)}, capture_output=True
        )
    assert done.returncode == 1, done.stderr
    checks = json.loads(done.stdout)["checks"]
    assert [(one["code"], one["subjects"]) for one in checks if one["state"] == "failed"] == [
        ("connection-refused", ["masternode2"]),
        ("script-missing", ["masternode3"]),
        ("backup-missing", []),
    ]
    assert [one["subjects"] for one in checks if one["check"] == "sudo"] == [["masternode1", "masternode3"]]
    assert checks[-1]["commands"] == [f"etcdtui backup --config {lab.config}"]
