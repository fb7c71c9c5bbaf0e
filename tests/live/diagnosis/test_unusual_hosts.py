"""Clusters as others set them up: login greetings, alarms, manual backups, and ssh_config by address."""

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
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.labs.command_line import run_etcdtui

pytestmark = pytest.mark.live

HOST = "masternode1"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=100) as lab:
        lab.run_action("greet")
        yield lab


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor


def test_backup_in_the_documented_directory_is_found(lab: Lab, monitor: LabMonitor) -> None:
    """The shells print a greeting before every command. The regular poll notices the new files."""
    directory = lab.directory / "nodes" / HOST / "home/core/assets/backup"
    assert not monitor.observe().view.known_backups
    result = LabClient(lab).try_ssh(HOST, f"sudo cluster-backup.sh {directory}")
    assert result.returncode == 0, result.stderr
    observed = monitor.wait_until(lambda observed: bool(observed.view.known_backups))
    assert observed.view.known_backups[0].copies[0].file_set.directory == str(directory)


def test_backup_is_allowed_while_the_nospace_alarm_is_raised(
    lab: Lab, monitor: LabMonitor, tmp_path: Path
) -> None:
    client = LabClient(lab)
    member = int(client.member_id(HOST), 16)
    keys = lab.directory / "nodes" / HOST / "etc/kubernetes/static-pod-resources/etcd-certs"
    peer = keys / "secrets/etcd-all-certs" / f"etcd-peer-{HOST}"
    body = json.dumps({"action": "ACTIVATE", "memberID": str(member), "alarm": "NOSPACE"})
    url = re.search(r'ETCDCTL_ENDPOINTS="([^,"]+)', (keys / "configmaps/etcd-scripts/etcd.env").read_text())
    assert url is not None
    ca = keys / "configmaps/etcd-all-bundles/server-ca-bundle.crt"
    command = (
        f"curl -s --cacert {ca} --cert {peer}.crt --key {peer}.key {url[1]}/v3/maintenance/alarm -d '{body}'"
    )
    client.ssh(HOST, f"sudo {command}")
    try:
        observed = monitor.wait_until(lambda observed: observed.member(HOST).state is MemberState.ALARM)
        assert observed.health.level is HealthLevel.DEGRADED
        require_backup_possible(observed.view)
        result = run_etcdtui(tmp_path, "backup", "--yes", "--config", str(lab.config))
        assert result.returncode == 0, result.stdout + result.stderr
    finally:
        client.etcdctl(HOST, "alarm disarm")


def test_discovered_hosts_use_the_ssh_config_entries_for_their_addresses(lab: Lab, tmp_path: Path) -> None:
    state = LabClient(lab).read_status()["nodes"]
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
    start_time = time.monotonic()
    status = json.loads(
        run_etcdtui(tmp_path, "status", "--json", "--config", str(tmp_path / "clusters.toml")).stdout
    )
    assert status["exit_code"] == 0 and status["source"] == "etcd", (status, time.monotonic() - start_time)
