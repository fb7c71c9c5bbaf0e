"""Clusters as others set them up: login greetings, alarms, manual backups, and ssh_config by address."""

from __future__ import annotations

import getpass
import json
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.procedures.backup.host_selection import require_backup_possible
from tests.live.lab_client import LabClient
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.support.labs.topologies import said

pytestmark = [pytest.mark.live, pytest.mark.long]

HOST = "masternode1"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=100) as lab:
        lab.run_action("greet")
        yield lab


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with watched(lab, tmp_path) as watch:
        yield watch


def test_a_backup_in_the_documented_folder_is_found(lab: Lab, cluster: Watched) -> None:
    """The shells print a greeting before every command. The regular poll notices the new files."""
    folder = lab.directory / "nodes" / HOST / "home/core/assets/backup"
    assert not cluster.look().view.known_backups
    done = LabClient(lab).tried(HOST, f"sudo cluster-backup.sh {folder}")
    assert done.returncode == 0, done.stderr
    seen = cluster.until(lambda seen: bool(seen.view.known_backups))
    assert seen.view.known_backups[0].copies[0].file_set.directory == str(folder)


def test_an_alarm_forbids_no_backup(lab: Lab, cluster: Watched, tmp_path: Path) -> None:
    client = LabClient(lab)
    member = int(client.member_id(HOST), 16)
    keys = lab.directory / "nodes" / HOST / "etc/kubernetes/static-pod-resources/etcd-certs"
    peer = keys / "secrets/etcd-all-certs" / f"etcd-peer-{HOST}"
    body = json.dumps({"action": "ACTIVATE", "memberID": str(member), "alarm": "NOSPACE"})
    url = re.search(r'ETCDCTL_ENDPOINTS="([^,"]+)', (keys / "configmaps/etcd-scripts/etcd.env").read_text())
    assert url is not None
    ca = keys / "configmaps/etcd-all-bundles/server-ca-bundle.crt"
    asked = (
        f"curl -s --cacert {ca} --cert {peer}.crt --key {peer}.key {url[1]}/v3/maintenance/alarm -d '{body}'"
    )
    client.ssh(HOST, f"sudo {asked}")
    try:
        seen = cluster.until(lambda seen: seen.member(HOST).state is MemberState.ALARM)
        assert seen.health.level is HealthLevel.DEGRADED
        require_backup_possible(seen.view)
        done = said(tmp_path, "backup", "--yes", "--config", str(lab.config))
        assert done.returncode == 0, done.stdout + done.stderr
    finally:
        client.etcdctl(HOST, "alarm disarm")


def test_hosts_found_by_name_whose_addresses_ssh_config_knows(lab: Lab, tmp_path: Path) -> None:
    state = LabClient(lab).state()["nodes"]
    (tmp_path / "ssh_config").write_text(
        f"Host bastion\n  HostName 127.0.0.1\n  Port {state['masternode2']['ssh_port']}\n"
        f"Host 127.0.*\n  ProxyJump %r@bastion\n  Port {state[HOST]['ssh_port']}\n"
        f"Host *\n  User {getpass.getuser()}\n  IdentityFile {lab.directory}/operator_ed25519\n"
        f"  UserKnownHostsFile {lab.directory}/known_hosts\n"
    )
    (tmp_path / "clusters.toml").write_text(
        f'[clusters.prod]\nkubeconfig = "{lab.directory}/kubeconfig"\n'
        f'[clusters.prod.ssh]\nconfig = "{tmp_path}/ssh_config"\n'
        f'[clusters.prod.layout]\nroot = "{lab.directory}/nodes/{HOST}"\n'
    )
    began = time.monotonic()
    told = json.loads(said(tmp_path, "status", "--json", "--config", str(tmp_path / "clusters.toml")).stdout)
    assert told["exit_code"] == 0 and told["source"] == "etcd", (told, time.monotonic() - began)
