"""Local directories that act as hosts, and procedures that lock them."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.remote import lock
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import NODE_NAMES, make_healthy_view
from tests.support.procedures.fakes import FAST_INTERVALS, FakeContext, make_command_step, make_procedure

OTHER_CLAIM = LockClaim("replace-of-john", "john@desk", "Replace masternode2", "prod")
LOCK_INTERVALS = replace(FAST_INTERVALS, request_timeout=10.0)


class DirectoryHost(LocalRunner):
    """A local directory that acts as a host, and can become unreachable."""

    reach = AccessMethod.SSH

    def __init__(self, name: str, layout: Layout) -> None:
        super().__init__(name)
        self.asking = self.looking = layout
        self.down = False
        self.after_command: Callable[[], object] = lambda: None

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 1 << 20
    ) -> CommandResult:
        if self.down:
            raise Unreachable(f"{self.host} does not answer.")
        result = super().run(argv, timeout=timeout, stdin=stdin, limit=limit)
        self.after_command()
        return result


class LockableCluster(FakeContext):
    """Three such hosts, and a log of the commands that ran on them."""

    read_only = False

    def __init__(self, directory: Path) -> None:
        super().__init__(make_healthy_view())
        self.directory = directory
        self.hosts = {name: DirectoryHost(name, self.get_layout(name)) for name in NODE_NAMES}

    def runner(self, host: str) -> DirectoryHost:
        return self.hosts[host]

    def get_layout(self, host: str) -> Layout:
        return Layout(root=str(self.directory / host), sudo=())

    def get_lock_path(self, host: str) -> Path:
        return self.directory / host / "var/tmp/etcdtui/lock"

    def lock_as_other_user(
        self, host: str, claim: LockClaim = OTHER_CLAIM, idle_seconds: float = 0.0
    ) -> None:
        lock.acquire_lock(self.runner(host), self.get_layout(host), claim, 10.0)
        refreshed_at = time.time() - idle_seconds
        os.utime(self.get_lock_path(host), (refreshed_at, refreshed_at))

    @property
    def locked_hosts(self) -> list[str]:
        return [name for name in NODE_NAMES if self.get_lock_path(name).exists()]

    @property
    def executed_steps(self) -> list[str]:
        log = self.directory / "done"
        return log.read_text().split() if log.exists() else []


@pytest.fixture
def lockable_cluster(tmp_path: Path):
    cluster = LockableCluster(tmp_path)
    yield cluster
    for host in cluster.hosts.values():
        host.close()


def make_logging_step(context: LockableCluster, key: str = "first", **changes: object) -> Step:
    """Return a step whose command logs that it ran."""
    argv = ("sh", "-c", f"echo {key} >>{context.directory}/done")
    return make_command_step(**({"key": key, "title": f"Do the {key}", "argv": argv} | changes))


def make_locking_procedure(*steps: Step, id_: str = "replace-of-jane") -> Procedure:
    return replace(make_procedure(*steps, id_=id_), title="Replace masternode3", kind="repair")
