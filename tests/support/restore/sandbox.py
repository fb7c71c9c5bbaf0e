"""Two hosts in local directories, on which the commands of a restore really run."""

import hashlib
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import Step, StepContext
from etcdtui.procedures.restore.decision import STATIC_PODS, ChosenBackup, ControlPlaneNode, RestoreDecision
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.remote.local import LocalRunner
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext

CRICTL = """#!/bin/sh
for word; do
  case $word in *.container.name=*) grep -x "${word#*=}" "{running}" 2>/dev/null; exit 0;; esac
done
echo '{"containers": ['
for name in $(cat "{running}" 2>/dev/null); do
  case $name in etcd* | installer) pod=etcd;; *) pod=$name;; esac
  printf '{"id": "0123456789abcdef", "labels": {"io.kubernetes.container.name": "%s", ' "$name"
  printf '"io.kubernetes.pod.name": "%s", "io.kubernetes.pod.namespace": "openshift-%s"}},' "$pod" "$pod"
done | sed 's/,$//'
echo ']}'
"""


class SandboxHost:
    """A control plane host in a directory. All hosts share one fake container runtime."""

    def __init__(self, root: Path, name: str) -> None:
        self.root, self.name = root / name, name
        self.layout = Layout(root=str(self.root), sudo=())
        for pod in STATIC_PODS:
            self.path(f"/etc/kubernetes/manifests/{pod}-pod.yaml").write_text(pod)
        snap = self.path("/var/lib/etcd/member/snap/db")
        snap.write_bytes(REAL_SNAPSHOTS["3.5.1"][:-32])

    def path(self, path: str) -> Path:
        local_path = self.root / path.lstrip("/")
        local_path.parent.mkdir(parents=True, exist_ok=True)
        return local_path

    @property
    def node(self) -> ControlPlaneNode:
        return ControlPlaneNode(self.name, self.name, self.layout, f"https://{self.name}:2379")


class RestoreSandbox:
    """Two hosts, the decision to restore them, and a context that reaches them."""

    def __init__(self, tmp_path: Path, hostname: str) -> None:
        self.running_file = tmp_path / "running"
        self.recovery_host, self.other_host = (
            SandboxHost(tmp_path, "masternode1"),
            SandboxHost(tmp_path, "masternode2"),
        )
        self.backup_dir = tmp_path / "here"
        self.backup_dir.mkdir()
        files = []
        for name, content in (
            ("snapshot_x.db", REAL_SNAPSHOTS["3.5.1"]),
            ("static_kuberesources_x.tar.gz", b"tar"),
        ):
            (self.backup_dir / name).write_bytes(content)
            files.append(ManifestFile(name, len(content), hashlib.sha256(content).hexdigest()))
        chosen = ChosenBackup(
            "x", 1.0, "2026-09-21 02:00", 5, 3, "4.16.3", *files, "", str(self.backup_dir), LOCAL_MACHINE.name
        )
        self.decision = RestoreDecision(
            cluster="prod",
            stamp="20260921-143000",
            recovery=replace(self.recovery_host.node, node=hostname),
            others=(replace(self.other_host.node, node=hostname),),
            backup=chosen,
            waiting_pods=("etcd", "etcdctl", "kube-apiserver", "kube-controller-manager", "kube-scheduler"),
            moved_manifests=str(self.recovery_host.path("/home/core/assets/manifests-stopped")),
            moved_data=str(self.recovery_host.path("/var/lib/etcd-backup")),
            lost="Lost is much.",
            data_size=4096,
        )
        self.fake_context = FakeContext(make_healthy_view())
        self.fake_context.runners = {  # type: ignore[assignment]
            "masternode1": LocalRunner("masternode1"),
            "masternode2": LocalRunner("masternode2"),
        }

    @property
    def context(self) -> StepContext:
        return cast(StepContext, self.fake_context)

    @property
    def other_node(self) -> ControlPlaneNode:
        return self.decision.others[0]

    def set_running(self, *names: str) -> None:
        self.running_file.write_text("".join(f"{name}\n" for name in names))

    def get_step(self, key: str) -> Step:
        steps = make_steps_for_decision(self.decision)
        return next(step for step in steps if step.key == key)

    def run_command(self, key: str) -> None:
        subprocess.run(self.get_step(key).argv, check=True, capture_output=True)

    def check_goal(self, key: str) -> tuple[bool, str]:
        verdict = self.get_step(key).goal.check(self.context)
        return verdict.allowed, verdict.reason

    def stop_all(self) -> None:
        self.set_running()
        for key in (*(f"stop {pod} masternode2" for pod in STATIC_PODS), "aside masternode2"):
            self.run_command(key)
            self.fake_context.step_results[key] = CheckResult(True, "")
        self.fake_context.step_results["stopped"] = CheckResult(True, "")


@pytest.fixture
def sandbox(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[RestoreSandbox]:
    hostname = subprocess.run(["hostname"], capture_output=True, text=True, check=True).stdout.strip()
    restore_sandbox = RestoreSandbox(tmp_path, hostname)
    tools = tmp_path / "bin"
    tools.mkdir()
    (tools / "crictl").write_text(CRICTL.replace("{running}", str(restore_sandbox.running_file)))
    (tools / "crictl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tools}:/usr/bin:/bin")
    yield restore_sandbox


class FakeReporter:
    """A Reporter that only collects the log lines."""

    def __init__(self) -> None:
        import threading

        self.cancelled = threading.Event()
        self.lines: list[str] = []

    def report_progress(self, progress: object) -> None:
        pass

    def log(self, line: str) -> None:
        self.lines.append(line)

    def warn(self, message: str) -> None:
        self.lines.append(message)

    def note_outage(self) -> None:
        pass

    def check_before_change(self) -> None:
        pass
