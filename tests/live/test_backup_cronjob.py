"""The manual's nightly backup, with only the permissions of its service account."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.live.lab_client import LabClient
from tests.live.labs import Lab
from tests.support.manual_objects import list_account_rules, read_job_config, read_job_pod_spec
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

TOKEN = "the-token-of-the-service-account"


def test_cronjob_from_the_manual_takes_a_backup_with_its_service_account(tmp_path: Path) -> None:
    with Lab(ssh="none", keys=300) as lab:
        user = "system:serviceaccount:etcdtui:backup"
        accounts = {TOKEN: {"user": user, "rules": list_account_rules("backup", "etcdtui")}}
        (lab.directory / "api" / "accounts.json").write_text(json.dumps(accounts))
        login = json.loads((lab.directory / "kubeconfig").read_text())
        login["users"][0]["user"]["token"] = TOKEN
        login["contexts"][0]["context"]["namespace"] = "etcdtui"
        kubeconfig = tmp_path / "kubeconfig"
        kubeconfig.write_text(json.dumps(login))
        store = tmp_path / "store"
        store.mkdir()
        config = tmp_path / "clusters.toml"
        text = read_job_config().partition("[[clusters.prod.stores]]")[0]
        config.write_text(
            f'{text}\n[[clusters.prod.stores]]\nkind = "directory"\nname = "minio"\npath = "{store}"\n'
        )
        args = [
            str(config) if arg.startswith("/etc/") else arg
            for arg in read_job_pod_spec()["containers"][0]["args"]
        ]
        result = subprocess.run(
            [sys.executable, "-m", "etcdtui", *args],
            env={**os.environ, "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)},
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            check=False,
        )
        assert result.returncode == 0, result.stdout + result.stderr
        assert len(list(store.glob("**/snapshot_*.db"))) == 1
        remaining_pods = LabClient(lab).get("/api/v1/namespaces/etcdtui/pods")["items"]
        assert remaining_pods == []
