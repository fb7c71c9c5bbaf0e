"""Locks in real directories, with real shells and processes. ``tests/scenarios`` has their rules."""

import os
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.errors import Unreachable
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.lock import Lock
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.host_watchers import HostWatcher
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.locking.leftover_locks import explain_lock, explain_run_end
from etcdtui.procedures.engine.locking.locks import release_leftover_locks
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote import lock
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import NODE_NAMES, NOW, make_healthy_view
from tests.support.procedures.fakes import (
    CONFIRM_GATE,
    FAST_INTERVALS,
    FakeContext,
    FakeUser,
    answer_proceed,
    make_command_step,
    make_procedure,
    run_procedure,
)

ROOT = Path(__file__).parents[4]
OTHER_CLAIM = LockClaim("replace-of-john", "john@desk", "Replace masternode2", "prod")
LOCK_INTERVALS = replace(FAST_INTERVALS, request_timeout=10.0)


class DirectoryHost(LocalRunner):
    """A local directory that acts as a host, and can become unreachable."""

    reach = AccessMethod.SSH

    def __init__(self, name: str, layout: Layout) -> None:
        super().__init__(name)
        self.asking = self.looking = layout
        self.down = False

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 1 << 20
    ) -> CommandResult:
        if self.down:
            raise Unreachable(f"{self.host} does not answer.")
        return super().run(argv, timeout=timeout, stdin=stdin, limit=limit)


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


def wait_at_gate(directory: str) -> None:
    """Run a procedure up to its second gate, and wait there. This runs in a child process."""
    cluster = LockableCluster(Path(directory))
    plan = make_locking_procedure(
        make_logging_step(cluster),
        make_logging_step(cluster, "second", gate=CONFIRM_GATE, may_need_no_input=True),
    )
    user = FakeUser(lambda: print("at the gate", flush=True))
    run_procedure(
        plan, Journal(Path(directory, "journal")), user=user, context=cluster, intervals=LOCK_INTERVALS
    )


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


@pytest.mark.tier("ci")
def test_lock_of_a_killed_process_blocks_other_runs_until_it_is_resumed(
    lockable_cluster: LockableCluster, journal: Journal, tmp_path: Path
) -> None:
    code = f"import runpy; runpy.run_path({__file__!r})['wait_at_gate']({str(tmp_path)!r})"
    argv = [sys.executable, "-c", code]
    process = subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, cwd=ROOT)
    try:
        assert process.stdout is not None and process.stdout.readline() == "at the gate\n"
    finally:
        process.kill()
        process.communicate()
    assert (lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (
        ["first"],
        list(NODE_NAMES),
    )
    other, _ = run_procedure(
        make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="other"),
        Journal(tmp_path / "john"),
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert other.ending is Ending.REFUSED
    assert "is running" in other.message, "the journal of another machine cannot be read"
    ours, _ = run_procedure(
        make_locking_procedure(make_logging_step(lockable_cluster, "x"), id_="ours"),
        journal,
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert "It is no longer running: its process is gone" in ours.message
    assert "is running" not in ours.message
    plan = make_locking_procedure(
        make_logging_step(lockable_cluster),
        make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE, may_need_no_input=True),
    )
    finished, _ = run_procedure(
        plan, journal, answer_proceed(), context=lockable_cluster, intervals=LOCK_INTERVALS
    )
    assert (finished.ending, lockable_cluster.executed_steps, lockable_cluster.locked_hosts) == (
        Ending.DONE,
        ["first", "second"],
        [],
    )


def poll_host_lock(context: LockableCluster, name: str, explain: Callable[[Lock], Lock]) -> Lock | None:
    """Return the lock on a host as the dashboard's watcher reports it."""
    state = ClusterState(ClusterSettings("prod", False, False))
    state.add_host(name, name)
    configured_host = clusters.ConfiguredHost(name, name, layout=context.get_layout(name))
    selector = QueryHostSelector(state, lambda: None)
    transport = HostTransport(configured_host.layout, lambda: name, context.runner(name), None)
    HostWatcher(configured_host, transport, state, selector, lambda host, access: None, explain).poll()
    facts = state.view().hosts[0].facts.value
    return facts.lock if facts else None


def test_leftover_lock_is_shown_as_abandoned_when_its_host_is_reachable_again(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    plan = make_locking_procedure(
        make_logging_step(lockable_cluster),
        make_logging_step(lockable_cluster, "second", gate=CONFIRM_GATE, may_need_no_input=True),
    )
    run_procedure(
        plan, journal, UserAnswer(UserChoice.STOP), context=lockable_cluster, intervals=LOCK_INTERVALS
    )
    assert explain_run_end(journal, "replace-of-jane") == "it was stopped"
    lockable_cluster.hosts["masternode1"].down = True
    journal.abandon("replace-of-jane", "Done by hand.", NOW)
    release_leftover_locks(journal.read_run("replace-of-jane"), lockable_cluster)
    lockable_cluster.hosts["masternode1"].down = False
    own_lock = poll_host_lock(lockable_cluster, "masternode1", lambda held: explain_lock(journal, held))
    assert own_lock is not None and own_lock.end_reason == "it was abandoned"
    assert "is running" not in own_lock.description and "It is no longer running" in own_lock.description
    lockable_cluster.lock_as_other_user("masternode2")
    other = poll_host_lock(lockable_cluster, "masternode2", lambda held: explain_lock(journal, held))
    assert other is not None and (other.run, other.end_reason) == (OTHER_CLAIM.run, "")


def test_refusal_for_untrusted_lock_directories_shows_the_command_to_fix_them(
    lockable_cluster: LockableCluster, journal: Journal
) -> None:
    for name in NODE_NAMES:
        lockable_cluster.get_lock_path(name).parent.mkdir(parents=True)
        lockable_cluster.get_lock_path(name).parent.chmod(0o777)
    finished, _ = run_procedure(
        make_locking_procedure(make_logging_step(lockable_cluster)),
        journal,
        context=lockable_cluster,
        intervals=LOCK_INTERVALS,
    )
    assert (finished.ending, lockable_cluster.executed_steps) == (Ending.REFUSED, [])
    assert finished.message.count("sudo mv -T") == 1
