"""Maintenance of a real member: the leader hands over, goes down and comes back."""

import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from etcdtui.model.backups.file_names import format_backup_directory_name
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down, check_take_down_any
from etcdtui.procedures.backup.manifests import encode_manifest
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.lab_monitor import LabMonitor, ObservedState, monitor_lab
from tests.live.labs import Lab
from tests.support.clusters.maintenance_views import list_messages
from tests.support.waiting import PROCEDURE_TIMEOUT, WAIT_TIMEOUT

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=500) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        monitor.heal()


def write_verified_backup(monitor: LabMonitor) -> None:
    """Write a verified backup of this cluster to the local backup directory."""
    view = monitor.wait_until_healthy().view
    assert view.members.value is not None
    taken = datetime.now(UTC)
    stamp = taken.strftime("%Y-%m-%d_%H%M%S")
    directory = monitor.cluster.backup_locations.directory / format_backup_directory_name(
        stamp, "masternode2"
    )
    # The previous test may have the same stamp
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    files = []
    for name, size in ((f"snapshot_{stamp}.db", 512 + 32), (f"static_kuberesources_{stamp}.tar.gz", 100)):
        (directory / name).write_bytes(bytes(size))
        files.append(ManifestFile(name, size, "ab" * 32))
    members = view.members.value.members
    checks = (Check("all", CheckOutcome.OK, "Good."),)
    manifest = Manifest("1", taken, taken, *files, view.name, members, 1, 1, 1, 1, checks)
    (directory / f"snapshot_{stamp}.manifest.json").write_bytes(encode_manifest(manifest))


def check_leader(observed: ObservedState) -> MaintenanceVerdict:
    return check_take_down(observed.view, observed.health.leader.member.id)


def read_again(monitor: LabMonitor) -> ClusterView:
    monitor.cluster.refresh_backup_listings(WAIT_TIMEOUT)
    return monitor.wait_until_read().view


class TriggeredRun:
    """A run that calls an action on the lab when its trigger matches an event."""

    def __init__(self, monitor: LabMonitor, procedure: Procedure, journal: Journal) -> None:
        self.engine = Engine(procedure, monitor.cluster, journal, self._emit)
        self._deadline = time.monotonic() + PROCEDURE_TIMEOUT
        self._failure: Exception | None = None
        self.events: list[Event] = []
        self.triggers: list[tuple[Callable[[Event], bool], Callable[[], object]]] = []

    def run(self) -> Finished:
        finished = self.engine.run()
        if self._failure:
            raise self._failure
        return finished

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        for matches, action in list(self.triggers):
            if matches(event):
                self.triggers.remove((matches, action))
                try:
                    action()
                except Exception as failure:  # the engine would only log it, and wait for ever
                    self._failure = failure
                    self.engine.leave()
        if isinstance(event, StepChanged) and UserChoice.PROCEED in event.choices:
            self.engine.answer(UserAnswer(UserChoice.PROCEED, step=event.step))
        elif (
            isinstance(event, StepChanged) and UserChoice.RETRY in event.choices
        ):  # a member was slow just then
            choice = UserChoice.RETRY if time.monotonic() < self._deadline else UserChoice.STOP
            self.engine.answer(UserAnswer(choice, step=event.step))

    def list_states(self, step: str) -> list[StepState]:
        return [e.state for e in self.events if isinstance(e, StepChanged) and e.step == step]

    @property
    def wait_reasons(self) -> list[str]:
        return [e.awaiting for e in self.events if isinstance(e, Progress)]


@pytest.mark.tier("ci")
def test_leader_hands_over_before_maintenance_and_returns_as_a_follower(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    def has_one_objection(observed: ObservedState) -> bool:
        verdict = check_leader(observed)
        assert not verdict.allowed
        return len(list_messages(verdict.blockers)) == 1  # a member that lags for a moment is another

    (objection,) = list_messages(check_leader(monitor.wait_until_healthy(has_one_objection)).blockers)
    assert "No verified backup is stored off the cluster" in objection
    write_verified_backup(monitor)
    observed = monitor.wait_until_healthy(lambda observed: check_leader(observed).allowed)
    leader, member = observed.health.leader.member.name, observed.health.leader.member.id

    plan = Operations(monitor.cluster, tmp_path).plan(MaintenanceRequest(member), observed.view)
    assert plan.get_step("move"), "the leadership is moved first"
    journal = Journal(tmp_path / "journal")
    run = TriggeredRun(monitor, plan, journal)

    def match_waiting(step: str) -> Callable[[Event], bool]:
        return lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.WAITING

    def take_down() -> None:
        # The leadership has moved before the member goes.
        assert monitor.wait_for_leader() != leader
        monitor.lab.run_action("stop", leader)

    def bring_back() -> None:
        now = monitor.observe()
        assert not check_take_down_any(now.view).allowed
        assert all(not check_take_down(now.view, row.member.id).allowed for row in now.health.members)
        monitor.lab.run_action("start", leader)

    run.triggers.append((match_waiting("down"), take_down))
    run.triggers.append(
        (
            lambda e: isinstance(e, Progress) and e.step == "back" and "has been down since" in e.awaiting,
            bring_back,
        )
    )
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.wait_reasons[-3:])
    assert run.triggers == [] and run.list_states("move")[-1] is StepState.DONE
    assert finished.message.startswith(f"{leader} is back after ")
    back = next(
        e for e in run.events if isinstance(e, StepChanged) and e.step == "back" and e.state is StepState.DONE
    )
    assert "pod 4/4" in back.message and "node Ready" in back.message and "It was down for" in back.message
    assert monitor.wait_for_leader() != leader
    command = next(e for e in journal.read_run(plan.id).entries if e.kind == "command")
    assert command.facts["argv"][-2] == "move-leader"


@pytest.mark.parametrize(
    ("start_action", "end_action"),
    [("cordon", "uncordon"), ("pool-rollout", "pool-updated")],
)
def test_member_must_not_go_down_while_another_node_is_being_drained(
    monitor: LabMonitor, start_action: str, end_action: str
) -> None:
    """The drained node still answers until it reboots."""
    write_verified_backup(monitor)
    first, second = (
        row.member for row in monitor.wait_until_healthy().health.members if row.role == "follower"
    )
    monitor.wait_until(lambda observed: check_take_down(observed.view, first.id).allowed)
    monitor.lab.run_action(start_action, second.name)
    view = read_again(monitor)
    forbidden = check_take_down(view, first.id)
    assert forbidden.message.startswith(f"Do not take {first.name} down: {second.name} is ")
    assert check_take_down(view, second.id).allowed
    monitor.lab.run_action(end_action, *([second.name] if end_action == "uncordon" else []))
    assert check_take_down(read_again(monitor), first.id).allowed


def test_maintenance_is_allowed_with_a_warning_when_machine_config_pools_cannot_be_read(
    monitor: LabMonitor,
) -> None:
    write_verified_backup(monitor)
    follower = next(
        row.member for row in monitor.wait_until_healthy().health.members if row.role == "follower"
    )
    monitor.wait_until(lambda observed: check_take_down(observed.view, follower.id).allowed)
    monitor.lab.run_action("forbid-pools")
    try:
        answer = check_take_down(read_again(monitor), follower.id)
    finally:
        monitor.lab.run_action("allow-pools")
    assert answer.allowed and "unknown whether the machine-config operator" in " ".join(
        list_messages(answer.warnings)
    )
