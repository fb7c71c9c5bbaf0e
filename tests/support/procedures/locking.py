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
from tests.procedures import (
    QUICK,
    FakeWorld,
    command_step,
    procedure,
)
from tests.views import NAMES, healthy

OTHER = LockClaim("replace-of-john", "john@desk", "Replace masternode2", "prod")
PACE = replace(QUICK, request_timeout=10.0)


class Host(LocalRunner):
    """A local directory that acts as a host, and can become unreachable."""

    reach = AccessMethod.SSH

    def __init__(self, name: str, layout: Layout) -> None:
        super().__init__(name)
        self.asking = self.looking = layout
        self.down = False
        self.then: Callable[[], object] = lambda: None

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 1 << 20
    ) -> CommandResult:
        if self.down:
            raise Unreachable(f"{self.host} does not answer.")
        done = super().run(argv, timeout=timeout, stdin=stdin, limit=limit)
        self.then()
        return done


class Hosts(FakeWorld):
    """Three such hosts, and a log of the commands that ran on them."""

    read_only = False

    def __init__(self, folder: Path) -> None:
        super().__init__(healthy())
        self.folder = folder
        self.hosts = {name: Host(name, self.get_layout(name)) for name in NAMES}

    def runner(self, host: str) -> Host:
        return self.hosts[host]

    def get_layout(self, host: str) -> Layout:
        return Layout(root=str(self.folder / host), sudo=())

    def lock_of(self, host: str) -> Path:
        return self.folder / host / "var/tmp/etcdtui/lock"

    def claim(self, host: str, claim: LockClaim = OTHER, silent: float = 0.0) -> None:
        lock.acquire_lock(self.runner(host), self.get_layout(host), claim, 10.0)
        then = time.time() - silent
        os.utime(self.lock_of(host), (then, then))

    @property
    def locked(self) -> list[str]:
        return [name for name in NAMES if self.lock_of(name).exists()]

    @property
    def ran(self) -> list[str]:
        done = self.folder / "done"
        return done.read_text().split() if done.exists() else []


@pytest.fixture
def world(tmp_path: Path):
    made = Hosts(tmp_path)
    yield made
    for host in made.hosts.values():
        host.close()


def change(context: Hosts, key: str = "first", **changes: object) -> Step:
    """Return a step whose command logs that it ran."""
    argv = ("sh", "-c", f"echo {key} >>{context.folder}/done")
    return command_step(**({"key": key, "title": f"Do the {key}", "argv": argv} | changes))


def locking(*steps: Step, id_: str = "replace-of-jane") -> Procedure:
    return replace(procedure(*steps, id_=id_), title="Replace masternode3", kind="repair")
