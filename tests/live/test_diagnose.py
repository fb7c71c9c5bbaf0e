"""``etcdtui diagnose`` on a lab whose etcd is overloaded."""

import json
import os
import subprocess
import sys

import pytest

from etcdtui.lab import runaway
from tests.live.labs import Lab
from tests.waiting import until

pytestmark = [pytest.mark.live, pytest.mark.long, pytest.mark.slowness]


def test_runaway_controller_is_named_with_resource_and_account(tmp_path):
    def diagnose():
        command = [
            sys.executable,
            "-m",
            "etcdtui",
            "diagnose",
            "--audit",
            "--json",
            "--config",
            lab.config,
        ]
        done = subprocess.run(
            command, env={**os.environ, "XDG_STATE_HOME": str(tmp_path)}, capture_output=True
        )
        assert done.returncode in (0, 1, 3) and b"Traceback" not in done.stderr, done.stderr
        diagnoses = json.loads(done.stdout)["diagnoses"] if done.stdout else []
        return next(((done.returncode, one) for one in diagnoses if one["cause"] == "write-load"), None)

    with Lab(keys=100) as lab:
        lab.run_action("runaway", "masternode2")
        code, said = until(diagnose)
    assert (code, said["member"]) == (1, "masternode2")
    assert said["culprits"] == [
        {"kind": "resource", "name": f"configmaps in {runaway.NAMESPACE}"},
        {"kind": "account", "name": runaway.ACCOUNT},
    ]
