"""The repair of a member is chosen by its cause, and refused if it would do more harm than good."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HostInspection,
    MemberProbeResult,
    Port,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.host.chrony import describe_time_source, parse_tracking
from etcdtui.openshift.host.disk_usage import PathSize, parse_usage
from etcdtui.openshift.host.repair_scripts import (
    build_restore_manifest_command,
    build_state_script,
    parse_state,
)
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.repair import member_plan
from etcdtui.procedures.repair.member_checks import check_can_stop_etcd
from etcdtui.procedures.states import Ending, GateKind
from tests.procedures import FakeRunner, FakeWorld, Human, plan_of, run
from tests.views import NOW, api, endpoint, gone, healthy, member, with_endpoints

FROZEN = ContainerInfo("4f2a", "running", process_state="T", started=NOW - 9000)
ENDED = ContainerInfo("4f2a", "exited", exit_code=0)


class World(FakeWorld):
    """No host can connect to masternode3, and its own host returns ``inspection``."""

    def __init__(self, own: HostInspection, view: ClusterView | None = None) -> None:
        super().__init__(view or with_endpoints(endpoint(1), endpoint(2), gone(3)), FakeRunner("masternode3"))
        self.own = own

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        problem = gone(3).status.problem
        tries = tuple(
            ConnectionAttempt(host, Port.CLIENT, "192.168.50.12:2379", problem=problem)
            for host in ("masternode1", "masternode2")
        )
        return MemberProbeResult(NOW, tries, self.own, duration=0.5)


def own(**changes: object) -> HostInspection:
    base = HostInspection("masternode3", "masternode3", 0.0, True, "/m", True, (ENDED,), "active")
    return replace(base, **changes)  # type: ignore[arg-type]


def planned(context: World) -> Procedure:
    return plan_of(member_plan.RepairRequest(0xA3), context)


@pytest.mark.parametrize(
    ("seen", "command"),
    [
        (own(kubelet="inactive"), "sudo -n systemctl start kubelet.service"),
        (own(), "sudo -n systemctl restart kubelet.service"),
        (own(containers=(FROZEN,)), "sudo -n crictl stop --timeout=1 4f2a"),
    ],
)
def test_the_cause_decides_the_command(seen: HostInspection, command: str) -> None:
    made = planned(World(seen))
    assert " ".join(made.steps[0].argv) == command
    assert made.steps[-1].key == "follow" and made.needs_locks


def test_the_node_is_known_where_a_former_member_has_the_same_name() -> None:
    former = member(9, name="masternode3")
    members = MemberList(0xC1, (member(1), member(2), former, member(3)), 0xA1)
    node = NodeFacts("masternode3", "192.168.50.12", ready=True)
    view = replace(
        with_endpoints(endpoint(1), endpoint(2), gone(3), gone(9)),
        members=Reading(members, NOW),
        api=api(nodes=(node,)),
    )
    made = planned(World(own(containers=(FROZEN,)), view))
    assert made.decision.name == "masternode3"


def test_a_kubelet_in_an_unknown_state_is_restarted() -> None:
    """Starting it would do nothing if it is already running."""
    made = planned(World(own(kubelet="")))
    assert made.steps[0].argv[-2:] == ("restart", "kubelet.service")


def test_an_interrupted_one_is_made_again_from_its_record(tmp_path: Path) -> None:
    made, journal = planned(World(own(containers=(FROZEN,)))), Journal(tmp_path)
    human = Human()
    human.on.append((lambda event: True, lambda engine: engine.leave()))
    context = World(own(containers=(FROZEN,)))
    context.runners["masternode3"].on("etcdtui-repair-state", out="state\nmanifest\nkubelet active\nend\n")
    finished, _ = run(replace(made, lockless=True), journal, context=context, human=human)
    assert finished.ending is Ending.STOPPED, finished.message
    assert rebuild_for_resume(journal.read_run(made.id)).steps[0].argv == made.steps[0].argv


def test_nothing_runs_when_the_cause_is_gone(tmp_path: Path) -> None:
    made = replace(planned(World(own(containers=(FROZEN,)))), lockless=True)
    context = World(own(kubelet="inactive"))
    context.runners["masternode3"].on("etcdtui-repair-state", out="state\nmanifest\nkubelet inactive\nend\n")  # type: ignore[attr-defined]
    finished, _ = run(made, Journal(tmp_path), context=context)
    assert finished.ending is Ending.REFUSED and "The cause has changed" in finished.message


def test_no_fitting_repair_says_what_to_do() -> None:
    with pytest.raises(NotAllowed, match="no repair is needed"):
        context = World(own(), healthy())
        plan_of(member_plan.RepairRequest(0xA1), context)
    with pytest.raises(NotAllowed) as told:
        planned(World(own(containers=(replace(ENDED, exit_code=2, attempt=9),))))
    assert "cannot be repaired in place" in told.value.message and ":replace" in told.value.hint
    with pytest.raises(NotAllowed, match="read-only"):
        planned(World(own(), healthy(read_only=True)))


def test_a_container_is_not_ended_where_its_vote_may_count() -> None:
    two_away = with_endpoints(endpoint(1), gone(2), gone(3))
    assert assess_cluster_health(two_away).find_member(0xA1) is not None
    assert not check_can_stop_etcd(two_away, 0xA3, Cause.HUNG).allowed
    assert "masternode2 is down" in check_can_stop_etcd(two_away, 0xA3, Cause.HUNG).reason
    assert check_can_stop_etcd(two_away, 0xA3, Cause.FROZEN).allowed, "a frozen process does not vote"
    assert check_can_stop_etcd(with_endpoints(endpoint(1), endpoint(2), gone(3)), 0xA3, Cause.HUNG).allowed


def test_the_manifest_is_found_where_people_put_it_and_copied_back(tmp_path: Path) -> None:
    layout = Layout(root=str(tmp_path), sudo=())
    for folder in (layout.manifests, "/home/core", f"{layout.resources}/etcd-pod-8", "/tmp"):
        Path(layout.resolve(folder)).mkdir(parents=True)
    revision = Path(layout.resolve(f"{layout.resources}/etcd-pod-8/etcd-pod.yaml"))
    revision.write_text('{"metadata":{"labels":{"revision":"8"}}}')
    moved = Path(layout.resolve("/home/core/etcd-pod.yaml"))
    moved.write_text("metadata:\n  labels:\n    revision: '8'\n")
    planted = Path(layout.resolve("/tmp/etcd-pod.yaml"))
    planted.write_text('{"metadata":{"labels":{"revision":"99"}}}')
    planted.chmod(0o666)
    for file in (revision, moved):
        file.chmod(0o600)

    def looked() -> tuple[str, ...]:
        done = subprocess.run(build_state_script(layout), capture_output=True, text=True, check=True)
        return tuple(done.stdout.splitlines())

    state = parse_state(looked())
    assert (
        not state.has_manifest
        and state.best_candidate is not None
        and state.best_candidate.path == str(moved)
    )
    command = build_restore_manifest_command(layout, state.best_candidate.path)
    subprocess.run(command, check=True)
    assert parse_state(looked()).has_manifest and moved.exists()
    again = subprocess.run(command, capture_output=True, text=True, check=False)
    assert again.returncode != 0 and "already exists" in again.stderr


def test_what_chrony_says_is_read() -> None:
    text = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"
    assert describe_time_source(parse_tracking(text)) == "chrony follows ntp1, 90.5 s off"
    assert not parse_tracking("Reference ID    : 00000000 ()\nLeap status     : Not synchronised\n").server
    assert describe_time_source(parse_tracking("nonsense")) == "chrony has no time server"
    heard = parse_tracking(f"{text}Ref time (UTC)  : Fri Dec 18 09:00:00 2026\n", 1_797_599_400.0)
    assert (
        heard.is_unsynchronized
        and describe_time_source(heard) == "chrony has not heard from ntp1 for 4 h 10 m"
    )


def test_the_folders_that_fill_a_disk_are_told_once() -> None:
    lines = (
        "old 2048\t/var/lib/etcd-replaced-x",
        "folder 900\t/var",
        "folder 800\t/var/log",
        "folder x\t/odd",
    )
    found = parse_usage(lines)
    assert found.old_member_data == (PathSize("/var/lib/etcd-replaced-x", 2 << 20),)
    assert found.directories == (PathSize("/var/log", 800 * 1024),)


def test_a_healthy_member_whose_node_waits_for_a_certificate(monkeypatch: pytest.MonkeyPatch) -> None:
    node = NodeFacts("masternode1", "192.168.50.10", ready=False)
    context = World(own(), healthy(api=api(nodes=(node,))))
    asked = replace(planned(World(own())), kind="requests")
    monkeypatch.setattr(member_plan.CsrRequest, "plan", lambda *_: asked)
    assert plan_of(member_plan.RepairRequest(0xA1), context).kind == "requests"


def test_a_manifest_is_put_back_by_a_typed_name_where_no_quorum_lists_the_member() -> None:
    """Someone may be restoring the cluster, in which case the old member must stay off."""
    found = "state\nkubelet active\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n"

    def gate(view: ClusterView) -> GateKind:
        context = World(own(has_manifest=False), view)
        context.runners["masternode3"].on("etcdtui-repair-state", out=found)  # type: ignore[attr-defined]
        return planned(context).steps[0].gate.kind

    assert gate(with_endpoints(endpoint(1), endpoint(2), gone(3))) is GateKind.CONFIRM
    assert gate(with_endpoints(gone(1), gone(2), gone(3))) is GateKind.PHRASE
