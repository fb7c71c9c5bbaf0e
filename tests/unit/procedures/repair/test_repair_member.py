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
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_member,
    make_view_with_endpoints,
)
from tests.support.procedures.fakes import (
    FakeContext,
    FakeRunner,
    FakeUser,
    make_plan_without_history,
    run_procedure,
)

FROZEN = ContainerInfo("4f2a", "running", process_state="T", started=NOW - 9000)
EXITED = ContainerInfo("4f2a", "exited", exit_code=0)


class FakeFailedMemberContext(FakeContext):
    """No host can connect to masternode3, and its own host returns ``inspection``."""

    def __init__(self, inspection: HostInspection, view: ClusterView | None = None) -> None:
        super().__init__(
            view or make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
            FakeRunner("masternode3"),
        )
        self.inspection = inspection

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        problem = make_down_endpoint(3).status.problem
        attempts = tuple(
            ConnectionAttempt(host, Port.CLIENT, "192.168.50.12:2379", problem=problem)
            for host in ("masternode1", "masternode2")
        )
        return MemberProbeResult(NOW, attempts, self.inspection, duration=0.5)


def make_inspection(**changes: object) -> HostInspection:
    base = HostInspection("masternode3", "masternode3", 0.0, True, "/m", True, (EXITED,), "active")
    return replace(base, **changes)  # type: ignore[arg-type]


def plan_repair(context: FakeFailedMemberContext) -> Procedure:
    return make_plan_without_history(member_plan.RepairRequest(0xA3), context)


@pytest.mark.parametrize(
    ("inspection", "command"),
    [
        (make_inspection(kubelet="inactive"), "sudo -n systemctl start kubelet.service"),
        (make_inspection(kubelet=""), "sudo -n systemctl restart kubelet.service"),
        (make_inspection(containers=(FROZEN,)), "sudo -n crictl stop --timeout=1 4f2a"),
    ],
)
def test_repair_command_depends_on_the_cause(inspection: HostInspection, command: str) -> None:
    plan = plan_repair(FakeFailedMemberContext(inspection))
    assert " ".join(plan.steps[0].argv) == command
    assert plan.steps[-1].key == "follow" and plan.needs_locks


def test_repair_finds_the_node_although_a_former_member_has_the_same_name() -> None:
    former = make_member(9, name="masternode3")
    members = MemberList(0xC1, (make_member(1), make_member(2), former, make_member(3)), 0xA1)
    node = NodeFacts("masternode3", "192.168.50.12", ready=True)
    view = replace(
        make_view_with_endpoints(
            make_endpoint(1), make_endpoint(2), make_down_endpoint(3), make_down_endpoint(9)
        ),
        members=Reading(members, NOW),
        api=make_api_reading(nodes=(node,)),
    )
    plan = plan_repair(FakeFailedMemberContext(make_inspection(containers=(FROZEN,)), view))
    assert plan.decision.name == "masternode3"


def test_a_kubelet_in_an_unknown_state_is_restarted() -> None:
    """Starting it would do nothing if it is already running."""
    plan = plan_repair(FakeFailedMemberContext(make_inspection(kubelet="")))
    assert plan.steps[0].argv[-2:] == ("restart", "kubelet.service")


def test_interrupted_repair_is_rebuilt_from_the_journal(tmp_path: Path) -> None:
    plan, journal = (
        plan_repair(FakeFailedMemberContext(make_inspection(containers=(FROZEN,)))),
        Journal(tmp_path),
    )
    user = FakeUser()
    user.reactions.append((lambda event: True, lambda engine: engine.leave()))
    context = FakeFailedMemberContext(make_inspection(containers=(FROZEN,)))
    context.runners["masternode3"].on("etcdtui-repair-state", out="state\nmanifest\nkubelet active\nend\n")
    finished, _ = run_procedure(replace(plan, lockless=True), journal, context=context, user=user)
    assert finished.ending is Ending.STOPPED, finished.message
    assert rebuild_for_resume(journal.read_run(plan.id)).steps[0].argv == plan.steps[0].argv


def test_repair_is_refused_if_the_cause_has_changed(tmp_path: Path) -> None:
    plan = replace(plan_repair(FakeFailedMemberContext(make_inspection(containers=(FROZEN,)))), lockless=True)
    context = FakeFailedMemberContext(make_inspection(kubelet="inactive"))
    context.runners["masternode3"].on("etcdtui-repair-state", out="state\nmanifest\nkubelet inactive\nend\n")  # type: ignore[attr-defined]
    finished, _ = run_procedure(plan, Journal(tmp_path), context=context)
    assert finished.ending is Ending.REFUSED and "The cause has changed" in finished.message


def test_repair_is_refused_for_a_healthy_member_a_crash_loop_and_in_read_only_mode() -> None:
    with pytest.raises(NotAllowed, match="no repair is needed"):
        context = FakeFailedMemberContext(make_inspection(), make_healthy_view())
        make_plan_without_history(member_plan.RepairRequest(0xA1), context)
    with pytest.raises(NotAllowed) as refusal:
        plan_repair(
            FakeFailedMemberContext(make_inspection(containers=(replace(EXITED, exit_code=2, attempt=9),)))
        )
    assert "cause unknown" in refusal.value.message and "only as a last resort" in refusal.value.hint
    with pytest.raises(NotAllowed, match="read-only"):
        plan_repair(FakeFailedMemberContext(make_inspection(), make_healthy_view(read_only=True)))


def test_container_is_not_stopped_if_quorum_may_depend_on_it() -> None:
    two_away = make_view_with_endpoints(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
    assert assess_cluster_health(two_away).find_member(0xA1) is not None
    assert not check_can_stop_etcd(two_away, 0xA3, Cause.HUNG).allowed
    assert "masternode2 is down" in check_can_stop_etcd(two_away, 0xA3, Cause.HUNG).reason
    assert check_can_stop_etcd(two_away, 0xA3, Cause.FROZEN).allowed, "a frozen process does not vote"
    assert check_can_stop_etcd(
        make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)), 0xA3, Cause.HUNG
    ).allowed


def test_moved_manifest_is_found_and_copied_back(tmp_path: Path) -> None:
    layout = Layout(root=str(tmp_path), sudo=())
    for directory in (layout.manifests, "/home/core", f"{layout.resources}/etcd-pod-8", "/tmp"):
        Path(layout.resolve(directory)).mkdir(parents=True)
    revision = Path(layout.resolve(f"{layout.resources}/etcd-pod-8/etcd-pod.yaml"))
    revision.write_text('{"metadata":{"labels":{"revision":"8"}}}')
    moved = Path(layout.resolve("/home/core/etcd-pod.yaml"))
    moved.write_text("metadata:\n  labels:\n    revision: '8'\n")
    planted = Path(layout.resolve("/tmp/etcd-pod.yaml"))
    planted.write_text('{"metadata":{"labels":{"revision":"99"}}}')
    planted.chmod(0o666)
    for file in (revision, moved):
        file.chmod(0o600)

    def run_state_script() -> tuple[str, ...]:
        result = subprocess.run(build_state_script(layout), capture_output=True, text=True, check=True)
        return tuple(result.stdout.splitlines())

    state = parse_state(run_state_script())
    assert (
        not state.has_manifest
        and state.best_candidate is not None
        and state.best_candidate.path == str(moved)
    )
    command = build_restore_manifest_command(layout, state.best_candidate.path)
    subprocess.run(command, check=True)
    assert parse_state(run_state_script()).has_manifest and moved.exists()
    again = subprocess.run(command, capture_output=True, text=True, check=False)
    assert again.returncode != 0 and "already exists" in again.stderr


def test_chrony_tracking_output_is_parsed_and_described() -> None:
    text = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"
    assert describe_time_source(parse_tracking(text)) == "chrony follows ntp1, 90.5 s off"
    assert not parse_tracking("Reference ID    : 00000000 ()\nLeap status     : Not synchronised\n").server
    assert describe_time_source(parse_tracking("nonsense")) == "chrony has no time server"
    stale = parse_tracking(f"{text}Ref time (UTC)  : Fri Dec 18 09:00:00 2026\n", 1_797_599_400.0)
    assert (
        stale.is_unsynchronized
        and describe_time_source(stale) == "chrony has not heard from ntp1 for 4 h 10 m"
    )


def test_disk_usage_omits_the_parent_of_a_listed_directory() -> None:
    lines = (
        "old 2048\t/var/lib/etcd-replaced-x",
        "folder 900\t/var",
        "folder 800\t/var/log",
        "folder x\t/odd",
    )
    usage = parse_usage(lines)
    assert usage.old_member_data == (PathSize("/var/lib/etcd-replaced-x", 2 << 20),)
    assert usage.directories == (PathSize("/var/log", 800 * 1024),)


def test_repair_of_a_healthy_member_on_an_unready_node_plans_a_csr_approval(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    node = NodeFacts("masternode1", "192.168.50.10", ready=False)
    context = FakeFailedMemberContext(
        make_inspection(), make_healthy_view(api=make_api_reading(nodes=(node,)))
    )
    csr_plan = replace(
        plan_repair(FakeFailedMemberContext(make_inspection(kubelet="inactive"))), kind="requests"
    )
    monkeypatch.setattr(member_plan.CsrRequest, "plan", lambda *_: csr_plan)
    assert make_plan_without_history(member_plan.RepairRequest(0xA1), context).kind == "requests"


def test_restoring_a_manifest_without_quorum_requires_a_typed_phrase() -> None:
    """Someone may be restoring the cluster, in which case the old member must stay off."""
    state_output = "state\nkubelet active\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n"

    def get_gate_kind(view: ClusterView) -> GateKind:
        context = FakeFailedMemberContext(make_inspection(has_manifest=False), view)
        context.runners["masternode3"].on("etcdtui-repair-state", out=state_output)  # type: ignore[attr-defined]
        return plan_repair(context).steps[0].gate.kind

    assert (
        get_gate_kind(make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)))
        is GateKind.CONFIRM
    )
    assert (
        get_gate_kind(
            make_view_with_endpoints(make_down_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
        )
        is GateKind.PHRASE
    )
