"""Chooses the recovery host of a restore, with the reasons for and against each host."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.storage.surviving_data import (
    Survivor,
    find_newest_survivor,
)
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift.containers import list_foreign_pods
from etcdtui.openshift.restore_scripts import (
    HostReport,
    InstalledRestoreScript,
    list_missing_script_inputs,
    recognise_restore_script,
)
from etcdtui.procedures.restore.host_obstacles import (
    list_host_obstacles,
    list_host_risks,
    list_restore_obstacles,
    make_refusal,
    require_stoppable_hosts,
)
from etcdtui.procedures.restore.surveying.foreign_pods import list_foreign_pod_risks
from etcdtui.procedures.restore.surveying.own_hosts import has_left
from etcdtui.procedures.restore.surveying.survey import Survey, find_client_url, find_node_name
from etcdtui.text import format_size, join_with_and

WAL_BYTES = 128 << 20  # what a restored member writes in addition to its database
HOST_TIMEOUT = 20.0  # seconds for a host to respond


@dataclass(frozen=True, slots=True)
class RecoveryHostCandidate:
    """A host that can run the restore. ``risks`` are those of all hosts, if this one does."""

    host: HostView
    report: HostReport
    script: InstalledRestoreScript
    survivor: Survivor | None
    risks: tuple[AcceptableRisk, ...] = ()


@dataclass(frozen=True, slots=True)
class HostAssessment:
    """Which hosts can run the restore.

    ``suitable`` lists those that can, best first. ``unsuitable`` maps each of the others to its refusal.
    """

    suitable: tuple[RecoveryHostCandidate, ...]
    unsuitable: Mapping[str, NotAllowed]

    @property
    def newest_survivor(self) -> Survivor | None:
        """The newest data on any suitable host."""
        return find_newest_survivor(candidate.survivor for candidate in self.suitable if candidate.survivor)


def assess_hosts(
    survey: Survey, sizes: tuple[int, int], hosts_with_copy: frozenset[str], hosts: Iterable[HostView]
) -> HostAssessment:
    """Determine which of these hosts can restore a backup whose two files have these ``sizes``."""
    suitable: list[RecoveryHostCandidate] = []
    unsuitable: dict[str, NotAllowed] = {}
    for host in hosts:
        try:
            suitable.append(require_recovery_host(survey, host, sizes))
        except NotAllowed as refusal:
            unsuitable[host.name] = refusal
    newest_survivor = HostAssessment(tuple(suitable), unsuitable).newest_survivor

    def rank_candidate(candidate: RecoveryHostCandidate) -> tuple[bool, bool, bool, int, int, int, str]:
        """Rank a host, lowest first: has a member, no arbiter, no fault, has the backup, running, newest."""
        survivor, facts = candidate.survivor, candidate.host.facts.value
        return (
            not find_client_url(survey.view, candidate.host),
            facts is not None and facts.is_arbiter,
            has_own_fault(survey.view, candidate),
            0 if candidate.host.name in hosts_with_copy else 1,
            0 if survivor is not None and survivor.running else 1,
            0 if newest_survivor is not None and survivor is newest_survivor else 1,
            candidate.host.name,
        )

    return HostAssessment(tuple(sorted(suitable, key=rank_candidate)), unsuitable)


def has_own_fault(view: ClusterView, candidate: RecoveryHostCandidate) -> bool:
    """Return whether the restore may fail on this host, although nothing rules it out."""
    has_read_errors = candidate.survivor is not None and candidate.survivor.has_read_errors
    has_foreign_pods = bool(
        list_foreign_pods(candidate.report.containers, candidate.script.traits.containers)
    )
    return (
        has_read_errors or has_foreign_pods or bool(list_host_obstacles(view, candidate.host, Action.RESTORE))
    )


def find_hosts_by_name(view: ClusterView, name: str | None) -> list[HostView]:
    """Return the host with this name, or all hosts if no name is given.

    Raises NotAllowed for an unknown name.
    """
    hosts = [host for host in view.hosts if name is None or host.name == view.resolve_host_name(name)]
    if not hosts:
        known_names = join_with_and([host.name for host in view.hosts]) or "none"
        raise NotAllowed(
            f"{name} is not a host of {view.name}. Known hosts: {known_names}.",
            "Choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    return hosts


def choose_recovery_host(
    survey: Survey, sizes: tuple[int, int], hosts_with_copy: frozenset[str], requested_host: str | None
) -> tuple[RecoveryHostCandidate, tuple[str, ...]]:
    """Return the recovery host and the reasons for choosing it. Raises NotAllowed."""
    view = survey.view
    require_stoppable_hosts(view)
    assessment = assess_hosts(survey, sizes, hosts_with_copy, find_hosts_by_name(view, requested_host))
    rejections = list_rejections(assessment.unsuitable)
    if not assessment.suitable:
        curable = next((refusal for refusal in assessment.unsuitable.values() if refusal.next_step), None)
        raise NotAllowed(
            f"No host can run the restore now. {'; '.join(rejections)}.",
            curable.hint if curable else "Fix one of these, then plan again.",
            code=Refusal.NO_HOST,
            next_step=curable.next_step if curable else None,
        )
    best_candidate = assessment.suitable[0]
    passed_checks = " · ".join(
        list_host_advantages(best_candidate, assessment.newest_survivor, hosts_with_copy)
    )
    script_note = f"Its cluster-restore.sh is from OpenShift {best_candidate.script.traits.variant}."
    return best_candidate, (
        f"{best_candidate.host.name}: {passed_checks}",
        script_note,
        *(f"Not possible on {line}." for line in rejections),
    )


def list_rejections(refusals: Mapping[str, NotAllowed]) -> list[str]:
    return [f"{host}: {refusal.message.rstrip('.')}" for host, refusal in refusals.items()]


def require_recovery_host(survey: Survey, host: HostView, sizes: tuple[int, int]) -> RecoveryHostCandidate:
    """Return the host as a candidate. Raises NotAllowed."""
    view, report = survey.view, survey.reports.get(host.name, "it was not queried")
    if isinstance(report, str):
        hint = Advice("Make SSH work, then plan again:", ShellCommand(f"ssh {host.name}"))
        raise NotAllowed(f"it cannot be checked: {report.rstrip('.')}.", hint, code=Refusal.NO_HOST)
    if has_left(survey, host):
        raise NotAllowed("it has neither a member nor a node.", "Choose another host.", code=Refusal.NO_HOST)
    if blocker := find_blocker(list_host_obstacles(view, host, Action.RESTORE)):
        raise make_refusal(view, blocker)
    script = require_runnable_script(view, host, report, sizes)
    survivor = next((survivor for survivor in survey.survivors if survivor.host == host.name), None)
    if survivor is not None and survivor.has_read_errors and _is_data_on_own_disk(report):
        raise NotAllowed(
            "its database cannot be read, so it cannot be moved off its disk.",
            "Mount an empty disk as etcd's data directory, then plan again.",
            code=Refusal.NO_HOST,
        )
    risks = list_host_risks(view, list_restore_obstacles(view, host.name))
    risks += list_foreign_pod_risks(host.name, report, script.traits.containers)
    return RecoveryHostCandidate(host, report, script, survivor, risks)


def _is_data_on_own_disk(report: HostReport) -> bool:
    return len({device for name, (_, device) in report.disks.items() if name in ("data", "parent")}) > 1


def require_runnable_script(
    view: ClusterView, host: HostView, report: HostReport, sizes: tuple[int, int]
) -> InstalledRestoreScript:
    """Return the host's restore script. Raises NotAllowed if it is unknown, or lacks its files or space."""
    script = recognise_restore_script(host.name, report.script, report.tools)
    problems = [
        *list_missing_script_inputs(report, find_node_name(view, host)),
        *_list_disk_space_problems(report, sizes),
    ]
    if report.job_directory_fault:
        problems.append(f"{report.job_directory_fault} (layout.jobs sets another)")
    if problems:
        raise NotAllowed(f"{join_with_and(problems)}.", "Fix that, then plan again.", code=Refusal.NO_HOST)
    return script


def estimate_required_bytes(report: HostReport, sizes: tuple[int, int]) -> Mapping[str, int]:
    """Return the bytes needed at each location.

    "data" holds the restored member. "parent" holds the copy of the current data, the script's snapshot, and
    any data moved from another disk. "folder" holds the backup's two files.
    """
    snapshot_bytes, resources_bytes = sizes
    data_bytes = report.data_size or 0

    def count_bytes_to_move(location: str, size_bytes: int) -> int:
        """Return the space that a move needs, which is none within one disk."""
        _, source_device = report.disks.get(location, (0, ""))
        _, target_device = report.disks.get("parent", (0, ""))
        return size_bytes if source_device != target_device else 0

    # When restoring a snapshot, the script also moves the present data away.
    present_data_bytes = data_bytes if snapshot_bytes else 0
    moved_bytes = count_bytes_to_move("data", report.other_files_size + present_data_bytes)
    earlier_data_bytes = count_bytes_to_move("kept", report.old_data_size) if report.old_data_size else 0
    return {
        "data": snapshot_bytes + WAL_BYTES,
        "parent": data_bytes + snapshot_bytes + moved_bytes + earlier_data_bytes,
        "folder": snapshot_bytes + resources_bytes,
    }


def _list_disk_space_problems(report: HostReport, sizes: tuple[int, int]) -> list[str]:
    """Describe each disk of the host that has too little free space for the restore."""
    required_bytes: dict[str, int] = defaultdict(int)
    free_bytes: dict[str, int] = {}
    for location, size_bytes in estimate_required_bytes(report, sizes).items():
        if location not in report.disks:
            return ["its free disk space is unknown"]
        available, device = report.disks[location]
        required_bytes[device] += size_bytes
        free_bytes[device] = available
    return [
        f"its {device or 'disk'} has {format_size(free_bytes[device])} free but needs "
        f"{format_size(required_bytes[device])}"
        for device in required_bytes
        if free_bytes[device] < required_bytes[device]
    ]


def list_host_advantages(
    candidate: RecoveryHostCandidate, newest_survivor: Survivor | None, hosts_with_copy: frozenset[str]
) -> tuple[str, ...]:
    """List the checks that a suitable host passed, and its advantages, in a few words each."""
    survivor = candidate.survivor
    certificates = "ok" if candidate.report.are_certificates_checked else "not checked (no openssl)"
    advantages = ["SSH ok", "restore script ok", f"certificates {certificates}", "disk ok"]
    if survivor is not None and survivor.running:
        advantages.append("etcd responds")
    if survivor is not None and survivor is newest_survivor:
        advantages.append("newest data")
    if candidate.host.name in hosts_with_copy:
        advantages.append("has the backup")
    return tuple(advantages)
