"""Builders for the backups, host reports, surveys and plans of a restore."""

import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import etcdtui.lab
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.member_state import MemberState, build_member_rows
from etcdtui.model.cluster.probes.probe import ContainerInfo, HostInspection, MemberProbeResult
from etcdtui.model.cluster.storage.surviving_data import DataPosition, Survivor
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.restore import plan
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.undo import undo_plan
from etcdtui.procedures.restore.undo.undo_decision import UndoParameters
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_down_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_member,
)

FILES = Path(etcdtui.lab.__file__).parent / "files"
SCRIPT = (FILES / "cluster-restore.sh").read_text()
TOOLS = (FILES / "etcd-common-tools").read_text().replace("@ROOT@", "")
GIB = 1 << 30


def format_stamp(taken: float) -> str:
    return time.strftime("%Y-%m-%d_%H%M%S", time.localtime(taken))


def make_backup_copy(
    location: Location = LOCAL_MACHINE,
    *,
    ago: float = 7200,
    verified: bool = True,
    manifest: bool = True,
    file_count: int = 2,
    name: str = "prod",
    members: tuple[Member, ...] = tuple(make_member(n) for n in (1, 2, 3)),
    version: str = "4.16.3",
    revision: int = 800,
    dirty: bool = False,
    damage: str = "",
) -> BackupCopy:
    taken = NOW - ago
    stamp, suffix = format_stamp(taken), "__POSSIBLY_DIRTY__" if dirty else ""
    files = (
        ListedFile(location.name, "/b", f"snapshot_{stamp}{suffix}.db", 4096 * 25 + 32, taken),
        ListedFile(location.name, "/b", f"static_kuberesources_{stamp}{suffix}.tar.gz", 900, taken),
    )
    backup_manifest = Manifest(
        "1",
        datetime.fromtimestamp(taken, UTC),
        datetime.fromtimestamp(taken, UTC),
        ManifestFile(files[0].name, files[0].size, "ab" * 32),
        ManifestFile(files[1].name, files[1].size, "cd" * 32),
        name,
        members,
        revision,
        700,
        1,
        1,
        (Check("all", CheckOutcome.OK if verified else CheckOutcome.FAILED, "So."),),
        openshift_version=version,
        host="masternode2",
    )
    file_set = BackupSet(location.name, "/b", stamp, files[:file_count], dirty)
    return BackupCopy(location, file_set, backup_manifest if manifest else None, damage=damage)


def make_host_report(number: int, **changes: object) -> HostReport:
    base = HostReport(
        hostname=f"masternode{number}",
        script=SCRIPT,
        tools=TOOLS,
        related_files=frozenset(),
        disks={name: (50 * GIB, "/dev/sda4") for name in ("data", "parent", "folder")},
        data_size=GIB,
        entries=("member",),
        certificates={"peer": "valid", "serving": "valid"},
        has_crictl=True,
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def make_survivors(*revisions: int, running: frozenset[int] = frozenset({1, 2, 3})) -> tuple[Survivor, ...]:
    return tuple(
        Survivor(name, name, number in running, DataPosition(revision + 100, revision, 7), NOW - 30)
        for number, (name, revision) in enumerate(zip(NODE_NAMES, revisions, strict=True), 1)
    )


def add_survey_probes(view, survivors):
    """Like the survey, probe each failed member whose data was found.

    A stopped one lacks only its manifest, and a silent one is running.
    """
    if assess_cluster_health(view).quorum.has_majority:
        return view  # whether they can start then decides nothing
    names = {survivor.name for survivor in survivors if survivor.is_usable or survivor.unreadable}
    for row in build_member_rows(view):
        host = HostInspection(row.member.name, has_manifest=False, runtime_responded=True, kubelet="active")
        if row.state is MemberState.UNRESPONSIVE and row.host and row.host.link.problem is None:
            host = replace(host, has_manifest=True, containers=(ContainerInfo("c1", "running"),))
        elif row.state is not MemberState.DOWN:
            continue
        if row.member.name in names and row.member.id not in view.probes:
            view = view.add_probe(row.member.id, MemberProbeResult(view.now, own_host=host, duration=1.0))
    return view


def make_restore_survey(
    *copies: BackupCopy,
    view: ClusterView | None = None,
    reports: dict[int, HostReport | str] | None = None,
    surviving: tuple[Survivor, ...] | None = None,
) -> Survey:
    by_location: dict[Location, list[BackupCopy]] = {}
    for copy in copies:
        by_location.setdefault(copy.location, []).append(copy)
    locations = tuple(
        LocationView(location, Reading(tuple(stored), NOW)) for location, stored in by_location.items()
    )
    base = view or make_view_without_quorum()
    full_view = replace(base, locations=locations)
    host_reports = {f"masternode{n}": (reports or {}).get(n, make_host_report(n)) for n in (1, 2, 3)}
    survivors = surviving or make_survivors(900, 900, 900)
    return Survey(add_survey_probes(full_view, survivors), survivors, host_reports)


def remove_host_backups(view: ClusterView) -> ClusterView:
    """Return the view without the unverified backup that the sample hosts have."""
    hosts = tuple(
        replace(host, facts=replace(host.facts, value=replace(host.facts.value, backups=())))
        for host in view.hosts
        if host.facts.value is not None
    )
    return replace(view, hosts=hosts)


def make_view_without_quorum(**changes: object) -> ClusterView:
    return make_healthy_view(
        endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3)), **changes
    )


def make_restore_plan(survey: Survey, **options: str) -> Procedure:
    return plan.plan_restore(
        survey,
        lambda name: Layout(),
        procedure_id="restore-1",
        stamp="20260921-143000",
        **options,  # type: ignore[arg-type]
    )


def make_restore_decision(survey: Survey, **options: str) -> RestoreDecision:
    return make_restore_plan(survey, **options).decision


def make_move_back_plan(
    restore: RestoreTargets, *, ran: bool = False, stamp: str = "20260921-160000"
) -> Procedure:
    """Return the undo of a restore whose script never ran, or ``ran`` and failed before it started etcd."""
    undo = UndoParameters(stamp, ran, beside=restore.beside, failed_before_etcd=ran)
    field = "restore" if isinstance(restore, RestoreDecision) else "quorum"
    return undo_plan.build("undo-1", "prod", undo_plan.UndoDecision(undo, **{field: restore}))


def list_step_keys(procedure: Procedure) -> list[str]:
    return [step.key for step in procedure.steps]


def get_plan_step(procedure: Procedure, key: str) -> Step:
    return procedure.get_step(key)
