"""Patch night: one command reboots all nodes while clients write, although it is killed halfway."""

import json
import shutil
import subprocess
import threading
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.rig import nodes, writers
from tests.rig.driving import build_argv, is_healthy, read_statuses, run_etcdtui, wait_until
from tests.rig.layout import NODES, UP

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]


@contextmanager
def run_firmware():
    """Boot each node whose systemd has shut down, and yield the names of those so far."""
    booted, stopping = [], threading.Event()

    def boot_nodes():
        while not stopping.wait(0.5):
            for node in NODES:
                if not Path("/proc", (UP / f"{node.name}.pid").read_text()).exists():
                    shutil.rmtree(node.local_path("/var/lib/containerd"))  # as with CRI-O
                    booted.append(node.name)
                    nodes.power_on(node)

    thread = threading.Thread(target=boot_nodes, daemon=True)
    thread.start()
    try:
        yield booted
    finally:
        stopping.set()
        thread.join()


def find_leader():
    statuses = zip(NODES, read_statuses(), strict=True)
    return next(node.name for node, status in statuses if status["leader"] == status["header"]["member_id"])


def test_one_command_reboots_each_node_once_and_the_leader_last_without_an_outage(tmp_path):
    leader, started = find_leader(), tmp_path / "started"
    command = f'echo "$ETCDTUI_NODE" >>{started}; {UP}/bin/rig-ssh "$ETCDTUI_ADDRESS" sudo systemctl reboot'
    argv = build_argv("ssh", "maintenance", "--all", "--exec", command, "--yes", "--json")
    with run_firmware() as booted, writers.Writer(writers.create_config_map) as writer:
        with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
            running = (event for event in map(json.loads, process.stdout) if event.get("state") == "running")
            commands = (event for event in running if event["step"].startswith("down "))
            assert next(commands, None) and next(commands, None), "it ended before the second reboot"
            wait_until(lambda: len(started.read_text().split()) == 2)
            process.kill()
        run_etcdtui("ssh", "resume", "--yes")
    print(f"{len(writer.acknowledged_at)} writes, with a longest gap of {max(writer.gaps):.1f} s.")
    assert writer.outages == []
    assert started.read_text().split() == booted
    assert sorted(booted) == [node.name for node in NODES] and booted[-1] == leader
    for node in NODES:
        assert writer.acknowledged_at.keys() - writers.list_stored_config_maps(node) == set(), node.name
    writers.delete_config_maps(NODES[0])
    wait_until(is_healthy)
