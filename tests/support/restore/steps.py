"""Two hosts in local directories, on which the commands of a restore really run."""

from __future__ import annotations

import hashlib
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import Step, StepContext
from etcdtui.procedures.restore.decision import STATIC_PODS, ChosenBackup, ControlPlaneNode, RestoreDecision
from etcdtui.procedures.restore.steps.run_script import (
    make_copy_to_host_steps,
    make_restore_script_steps,
)
from etcdtui.procedures.restore.steps.stop_hosts import make_stop_other_hosts_steps
from etcdtui.remote.local import LocalRunner
from tests.procedures import FakeWorld
from tests.snapshotfiles import REAL
from tests.views import healthy

CRICTL = """#!/bin/sh
for word; do case $word in io.kubernetes.container.name=*) name=${word#*=};; esac; done
grep -qx "$name" "{running}" 2>/dev/null || exit 0
case " $* " in *" -q "*) echo 0123456789abcdef; exit 0;; esac
echo CONTAINER
echo "0123456789abcdef  Running  $name"
"""


class Host:
    """A control plane host in a directory. All hosts share one fake container runtime."""

    def __init__(self, root: Path, name: str) -> None:
        self.root, self.name = root / name, name
        self.layout = Layout(root=str(self.root), sudo=())
        for pod in STATIC_PODS:
            self.at(f"/etc/kubernetes/manifests/{pod}-pod.yaml").write_text(pod)
        snap = self.at("/var/lib/etcd/member/snap/db")
        snap.write_bytes(REAL["3.5.1"][:-32])

    def at(self, path: str) -> Path:
        found = self.root / path.lstrip("/")
        found.parent.mkdir(parents=True, exist_ok=True)
        return found

    @property
    def master(self) -> ControlPlaneNode:
        return ControlPlaneNode(self.name, self.name, self.layout, f"https://{self.name}:2379")


class Place:
    """Two hosts, the decision to restore them, and a context that reaches them."""

    def __init__(self, tmp_path: Path, hostname: str) -> None:
        self.running = tmp_path / "running"
        self.one, self.two = Host(tmp_path, "masternode1"), Host(tmp_path, "masternode2")
        self.here = tmp_path / "here"
        self.here.mkdir()
        files = []
        for name, content in (("snapshot_x.db", REAL["3.5.1"]), ("static_kuberesources_x.tar.gz", b"tar")):
            (self.here / name).write_bytes(content)
            files.append(ManifestFile(name, len(content), hashlib.sha256(content).hexdigest()))
        chosen = ChosenBackup(
            "x", 1.0, "2026-09-21 02:00", 5, 3, "4.16.3", *files, "", str(self.here), LOCAL_MACHINE.name
        )
        self.decided = RestoreDecision(
            cluster="prod",
            stamp="20260921-143000",
            recovery=replace(self.one.master, node=hostname),
            others=(replace(self.two.master, node=hostname),),
            backup=chosen,
            waiting_pods=("etcd", "etcdctl", "kube-apiserver", "kube-controller-manager", "kube-scheduler"),
            moved_manifests=str(self.one.at("/home/core/assets/manifests-stopped")),
            moved_data=str(self.one.at("/var/lib/etcd-backup")),
            lost="Lost is much.",
            data_size=4096,
        )
        self.world = FakeWorld(healthy())
        self.world.runners = {  # type: ignore[assignment]
            "masternode1": LocalRunner("masternode1"),
            "masternode2": LocalRunner("masternode2"),
        }

    @property
    def context(self) -> StepContext:
        return cast(StepContext, self.world)

    @property
    def other(self) -> ControlPlaneNode:
        return self.decided.others[0]

    def runs(self, *names: str) -> None:
        self.running.write_text("".join(f"{name}\n" for name in names))

    def step(self, key: str) -> Step:
        steps = (
            *make_copy_to_host_steps(self.decided),
            *make_stop_other_hosts_steps(self.decided),
            *make_restore_script_steps(self.decided),
        )
        return next(step for step in steps if step.key == key)

    def do(self, key: str) -> None:
        subprocess.run(self.step(key).argv, check=True, capture_output=True)

    def is_so(self, key: str) -> tuple[bool, str]:
        verdict = self.step(key).goal.check(self.context)
        return verdict.allowed, verdict.reason

    def stop_all(self) -> None:
        self.runs()
        for pod in STATIC_PODS:
            self.do(f"stop {pod} masternode2")
        self.do("aside masternode2")


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Place]:
    hostname = subprocess.run(["hostname"], capture_output=True, text=True, check=True).stdout.strip()
    made = Place(tmp_path, hostname)
    tools = tmp_path / "bin"
    tools.mkdir()
    (tools / "crictl").write_text(CRICTL.replace("{running}", str(made.running)))
    (tools / "crictl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tools}:/usr/bin:/bin")
    yield made


class Quiet:
    """A Reporter that only collects the log lines."""

    def __init__(self) -> None:
        import threading

        self.cancelled = threading.Event()
        self.said: list[str] = []

    def report_progress(self, progress: object) -> None:
        pass

    def log(self, line: str) -> None:
        self.said.append(line)

    def note_outage(self) -> None:
        pass

    def check_before_change(self) -> None:
        pass
