"""Upgrades the JSON of a view that an earlier release stored, so that the model is free to change.

Each change to a stored dataclass or enum is one line at the end of ``CHANGES_BY_FORMAT``. A field with a new
type is removed and added. A format is closed once it is released.
"""

from dataclasses import dataclass
from typing import Any

from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.locations import BackupCopy, LocationView
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.lock import Lock, RunProgress
from etcdtui.model.cluster.measurements.log_review import LoggedEvent, LogReview
from etcdtui.model.cluster.platform import HostFacts, NodeFacts, OperatorFacts, PoolFacts
from etcdtui.model.cluster.platform_facts import EtcdOperatorFacts, PartialLists, PlatformFacts, VersionFacts
from etcdtui.model.cluster.probes.api_server import ApiServerInspection
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.probes.probe import ContainerInfo, HostInspection, MemberProbeResult
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.sources.origin import Origin
from etcdtui.monitoring.gather.typed_json import NOT_SAVED


@dataclass(frozen=True, slots=True)
class Added:
    """A new field. ``old_value`` is the JSON that is true of every earlier view.

    A fact that earlier releases did not collect has none, so its type must be a ``Reading`` or allow
    ``Unknown``.
    """

    owner: type
    name: str
    old_value: Any = NOT_SAVED


@dataclass(frozen=True, slots=True)
class Renamed:
    """A field, or a value of an enum."""

    owner: type
    name: str
    new_name: str


@dataclass(frozen=True, slots=True)
class Removed:
    """A field, or a value of an enum. A reading that holds such a value is lost."""

    owner: type
    name: str


_LOGIN_ONLY = {
    "has_login": True,
    "allows_hosts": False,
    "host": "",
    "login_problem": None,
    "restriction": "",
    "uses_token": False,
}
_NO_PROGRESS = {"step": "", "keep_off": [], "voters": 0, "nodes": [], "can_be_taken_over": False}

# What leads to each format from the one before. 0.5.0 wrote format 1, and each release up to 0.9.0 the next.
CHANGES_BY_FORMAT: dict[int, tuple[Added | Renamed | Removed, ...]] = {
    2: (
        Removed(ClusterView, "planned_size"),
        Added(ClusterView, "api_route", _LOGIN_ONLY),
        Added(ClusterView, "copy_readings", []),
        Added(ClusterView, "stored_member_ids", []),
        Added(PlatformFacts, "endpoints"),
        Added(OperatorFacts, "backup_failure"),
        Added(HostView, "offers_api", None),
        Added(Lock, "progress", _NO_PROGRESS),
        Added(ApiServerInspection, "internal_readiness", None),
        Added(BackupCopy, "contents", None),
        Added(BackupCopy, "damage", ""),
        Added(BackupCopy, "read_error", ""),
        Removed(WriteKey, "MARK"),
        Added(OperatorFacts, "failing_since", None),
        Added(Origin, "left_out", []),
        Added(Origin, "is_file_time", False),
        Added(LogReview, "events", []),
        Added(LogReview, "verdict", ""),
        Added(LogReview, "gaps", []),
        Added(LogReview, "read_at", None),
        Added(HostView, "ssh_fault", None),
    ),
    3: (
        Added(ClusterView, "former_name", ""),
        Added(HostView, "former_name", ""),
        Added(HostEvidence, "log_before_boot", None),
        Added(Lock, "paused", None),
        Added(RunProgress, "state", "unknown"),
        Added(RunProgress, "state_since", 0),
        Added(RunProgress, "state_seconds", 0.0),
        Added(RunProgress, "earlier_pause_seconds", 0.0),
        Added(RunProgress, "changed_nodes", None),
        Added(RunProgress, "awaits_members", False),
        Added(HostInspection, "disk_contents", None),
        Added(PlatformFacts, "searched_nodes", None),
        Added(EndpointView, "is_latency_paused", False),
        Added(LoggedEvent, "kind", "other"),
        Added(LoggedEvent, "members", []),
        Added(LoggedEvent, "meaning", ""),
        Added(LogReview, "warnings", []),
        Added(Origin, "pasted", None),
        Added(LogReview, "faults", []),
    ),
    4: (
        Added(HostEvidence, "awaited_units", None),
        Added(HostEvidence, "awaited_output", ""),
        Added(HostEvidence, "pull_failure", None),
        Added(LoggedEvent, "occurrences", []),
    ),
    5: (
        Added(HostFacts, "former_members"),
        Added(Lock, "needs", None),
        Added(MemberProbeResult, "earlier_loop_run", 0.0),
        Added(HostInspection, "manifest_placed_at", None),
        Added(EtcdOperatorFacts, "has_other_overrides"),
        Added(PartialLists, "nodes", []),
        Added(PartialLists, "pods", []),
    ),
    6: (
        Added(VersionFacts, "is_failing", False),
        Added(VersionFacts, "update_started_at", None),
        Added(PoolFacts, "pause_mark", ""),
        Added(LocationView, "search_gap", ""),
        Added(ClusterView, "looping_ids", []),
        Added(ContainerInfo, "has_never_served", False),
        Added(HostInspection, "crash_before_boot", None),
        Added(MemberProbeResult, "earlier_probation", 0.0),
        Added(HostFacts, "manifest_copies"),
        Added(HostEvidence, "moved_manifests", None),
        Added(HostEvidence, "lacks_crictl", False),
        Removed(LoggedEvent, "occurrences"),
        Renamed(Disruption, "stop", "other"),
        Renamed(Disruption, "member-away", "other"),
        Renamed(Disruption, "member-reset", "other"),
        Renamed(Disruption, "host-away", "other"),
        Renamed(Disruption, "election", "other"),
        Renamed(Disruption, "no-service", "other"),
        Renamed(Disruption, "restart-outage", "other"),
        Renamed(Disruption, "membership", "other"),
        Renamed(Disruption, "crash", "other"),
        Renamed(Disruption, "kill", "other"),
        Renamed(Disruption, "restart-loop", "other"),
        Renamed(Disruption, "waits", "other"),
        Renamed(Disruption, "new-cluster", "other"),
        Removed(RunProgress, "earlier_pause_seconds"),
        Removed(RunProgress, "awaits_members"),
        Added(Lock, "key_instead_of_resuming", None),
        Added(HostFacts, "boot_id", ""),
        Added(HostFacts, "reservation"),
        Added(EtcdOperatorFacts, "redeployment_reason", ""),
        Added(PlatformFacts, "is_redeployment_pending", False),
        Added(HostFacts, "chassis_id", ""),
        Added(NodeFacts, "chassis_id", ""),
    ),
}
FORMAT = max(CHANGES_BY_FORMAT)


def upgrade_json(stored_format: int, owner: type, data: Any) -> Any:
    """Return one object or enum value in the current format, without upgrading what it contains."""
    for number in range(stored_format + 1, FORMAT + 1):
        for change in CHANGES_BY_FORMAT[number]:
            if change.owner is owner:
                data = _apply_change(change, data)
    return data


def _apply_change(change: Added | Renamed | Removed, data: Any) -> Any:
    match change, data:
        case Added(_, name, old_value), dict():
            return {name: old_value, **data}
        case Renamed(_, name, new_name), dict():
            return {new_name if key == name else key: value for key, value in data.items()}
        case Removed(_, name), dict():
            return {key: value for key, value in data.items() if key != name}
        case Renamed(_, name, new_name), str() if data == name:
            return new_name
        case Removed(_, name), str() if data == name:
            return None
    return data
