"""The manual's commands for a patch night, run as they stand on a lab."""

import json
import os
import re
import subprocess
import sys
from importlib import resources

import pytest

from tests.live.lab_client import LabClient
from tests.live.labs import Lab
from tests.support.waiting import PROCEDURE_TIMEOUT, poll_until

pytestmark = pytest.mark.live

NODES = ["masternode1", "masternode2", "masternode3"]
# The lab's hosts share one address, and its API cannot evict pods.
SSH = """node=${{ETCDTUI_NODE:-${{1#core@}}}}; shift
case $node in {ports} esac
echo "$node" >>{home}/reboots
exec /usr/bin/ssh -F none -i {lab}/operator_ed25519 -o UserKnownHostsFile={lab}/known_hosts -p "$port" \\
  127.0.0.1 "$@"
"""
OC = '[ "$2" = drain ] && action=cordon || action=$2; exec {python} -m etcdtui lab do {lab} $action "$3"'
ETCDTUI = 'exec {python} -m etcdtui --config {lab}/clusters.toml "$@"'


def read_example(text):
    page = resources.files("etcdtui.manual").joinpath("maintenance.md").read_text(encoding="utf-8")
    return next(block for block in re.findall(r"```sh\n(.*?)```", page, re.DOTALL) if text in block)


@pytest.fixture
def lab():
    with Lab(keys=300) as running:
        yield running


@pytest.fixture
def run_shell(lab, tmp_path):
    nodes = LabClient(lab).read_status()["nodes"]
    ports = " ".join(f"{name}) port={node['ssh_port']};;" for name, node in nodes.items())
    for name, text in (("ssh", SSH), ("oc", OC), ("etcdtui", ETCDTUI)):
        script = text.format(ports=ports, home=tmp_path, lab=lab.directory, python=sys.executable)
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    path, state = f"{tmp_path}:{os.environ['PATH']}", str(tmp_path / "state")
    environment = {**os.environ, "PATH": path, "XDG_STATE_HOME": state}

    def run(script, exit_code=0):
        result = subprocess.run(
            ("sh", "-c", script), env=environment, capture_output=True, text=True, timeout=PROCEDURE_TIMEOUT
        )
        assert result.returncode == exit_code, result.stdout + result.stderr
        return result.stdout

    return run


def read_boot_ids(lab):
    return {(LabClient(lab).root(name) / "proc/sys/kernel/random/boot_id").read_text() for name in NODES}


@pytest.mark.parametrize("example", [pytest.param("for node in", marks=pytest.mark.tier("ci")), "--all"])
def test_example_reboots_each_node_once_after_one_backup(lab, run_shell, tmp_path, example):
    before = read_boot_ids(lab)
    run_shell(read_example(example))
    poll_until(lambda: not before & read_boot_ids(lab))
    assert sorted((tmp_path / "reboots").read_text().split()) == NODES
    assert len(list((lab.directory / "outside").rglob("*.db"))) == 1


def test_only_one_of_three_parallel_calls_gets_a_yes_until_it_is_given_back(run_shell, tmp_path):
    prepare = "etcdtui maintenance {} --prepare --wait 0 --yes --json"
    run_shell("".join(f"{prepare.format(name)} >{tmp_path}/{name} & " for name in NODES) + "wait")
    endings = {name: json.loads((tmp_path / name).read_text().splitlines()[-1]) for name in NODES}
    (winner,) = (name for name, event in endings.items() if event.get("ending") == "done")
    other = next(name for name in NODES if name != winner)
    answer = json.loads(run_shell(f"etcdtui maintenance {other} --json", 1))
    assert "node-reserved" in [reason["code"] for reason in answer["reasons"]]
    run_shell(f"etcdtui maintenance {winner} --release")
    run_shell(f"etcdtui maintenance {other} --prepare --yes")
