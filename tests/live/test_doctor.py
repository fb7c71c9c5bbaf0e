"""``etcdtui doctor`` on a lab."""

import json
import os
import subprocess
import sys

import pytest

from tests.live.labs import Lab

pytestmark = pytest.mark.live


def test_doctor_reports_each_fault_of_a_lab_once(tmp_path):
    with Lab(keys=100) as lab:
        lab.run_action("stop-ssh", "masternode2")
        lab.run_action("no-script", "masternode3")
        command = [sys.executable, "-m", "etcdtui", "doctor", "--json", "--config", lab.config]
        result = subprocess.run(
            command, env={**os.environ, "XDG_STATE_HOME": str(tmp_path)}, capture_output=True
        )
    assert result.returncode == 1, result.stderr
    checks = json.loads(result.stdout)["checks"]
    assert [(check["code"], check["subjects"]) for check in checks if check["state"] == "failed"] == [
        ("connection-refused", ["masternode2"]),
        ("script-missing", ["masternode3"]),
        ("backup-missing", []),
    ]
    assert [check["subjects"] for check in checks if check["check"] == "sudo"] == [
        ["masternode1", "masternode3"]
    ]
    assert checks[-1]["commands"] == [f"etcdtui backup --config {lab.config}"]
