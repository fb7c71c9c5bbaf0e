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
from tests.manual_objects import configuration, job, rules
from tests.waiting import GIVE_UP

pytestmark = pytest.mark.live

TOKEN = "the-token-of-the-service-account"


@pytest.mark.long
def test_the_manuals_job_takes_a_backup_with_its_own_rights(tmp_path: Path) -> None:
    with Lab(ssh="none", keys=300) as lab:
        user = "system:serviceaccount:etcdtui:backup"
        accounts = {TOKEN: {"user": user, "rules": rules("backup", "etcdtui")}}
        (lab.directory / "api" / "accounts.json").write_text(json.dumps(accounts))
        known = json.loads((lab.directory / "kubeconfig").read_text())
        known["users"][0]["user"]["token"] = TOKEN
        known["contexts"][0]["context"]["namespace"] = "etcdtui"
        kubeconfig = tmp_path / "kubeconfig"
        kubeconfig.write_text(json.dumps(known))
        store = tmp_path / "store"
        store.mkdir()
        config = tmp_path / "clusters.toml"
        text = configuration().partition("[[clusters.prod.stores]]")[0]
        config.write_text(
            f'{text}\n[[clusters.prod.stores]]\nkind = "directory"\nname = "minio"\npath = "{store}"\n'
        )
        words = [str(config) if word.startswith("/etc/") else word for word in job()["containers"][0]["args"]]
        done = subprocess.run(
            [sys.executable, "-m", "etcdtui", *words],
            env={**os.environ, "HOME": str(tmp_path), "KUBECONFIG": str(kubeconfig)},
            capture_output=True,
            text=True,
            timeout=GIVE_UP,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        assert len(list(store.glob("**/snapshot_*.db"))) == 1
        left = LabClient(lab).get("/api/v1/namespaces/etcdtui/pods")["items"]
        assert left == []
