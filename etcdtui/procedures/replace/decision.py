"""Decisions of a replacement plan, as stored in its record, and values derived from them."""

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any

from etcdtui.model.membership.members import Member
from etcdtui.model.planning.outage import Outage
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.replace.bare_metal.decision import BareMetalDecision

MANIFEST = "etcd-pod.yaml"
NO_MEMBER_ID = 0  # of the target of a plan for a node without a member


class ReplacementCase(StrEnum):
    """The applicable case of the official documentation."""

    MACHINE_GONE = "the machine is gone"
    NOT_READY = "the node is not ready"
    CRASHING = "etcd does not stay up on a host that answers"
    SURPLUS = "no control plane node needs it"
    UNSTARTED = "it never started"
    SUPERSEDED = "its host has another member now"
    REMOVED = "it has no member"
    UNNEEDED = "the control plane is complete without it"
    EXCHANGE = "it is healthy, and will be exchanged"


class MachineReplacement(StrEnum):
    """How the machine is replaced."""

    NONE = "it stays"
    MACHINE_API = "by the Machine API"
    MACHINE_SET = "by the control plane machine set"
    BY_HAND = "by hand"


@dataclass(frozen=True, slots=True)
class PlannedCommand:
    """A command and the host it runs on."""

    host: str
    argv: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class PlatformDecision:
    """Facts from the API at planning time.

    ``operator`` says whether the etcd operator was seen, which only a removal without a successor can do
    without. ``overrides`` is the operator's previous ``unsupportedConfigOverrides``, ``secrets`` maps names
    to UIDs, and ``successor`` is the full manifest of the new Machine. ``node_uid`` is the UID of the old
    Node, if that is to be deleted.
    """

    operator: bool = False
    version: str = ""
    guard: bool = False  # the quorum guard has to be turned off
    keeps_guard: bool = (
        False  # it stays on until it blocks the successor; with ``enables_guard``, it is turned on first
    )
    overrides: Any = None
    secrets: Mapping[str, str] = field(default_factory=dict)
    kept_secrets: tuple[str, ...] = ()  # not deleted, because that would restart all members
    may_keep_certificates: bool = False  # the operator may give the old ones to a successor of the same name
    old_address: str = ""  # if it is known
    csrs: str = ""  # API path of certificate requests
    rebuild: MachineReplacement = MachineReplacement.NONE
    machine: str = ""  # the old Machine
    machine_uid: str = ""
    successor: Mapping[str, Any] = field(default_factory=dict)
    node_uid: str | None = None
    size: int = 0  # the intended number of voters, or 0 if the plan did not need it
    lasting_size: int = 0  # one less than ``size`` while another node's exchange is half done
    minimum_size: int = 0  # the install-config's number, above which the operator removes members
    enables_guard: bool = False  # it is already off, and has to be turned on
    template: str = ""  # the Machine that ``successor`` is a copy of
    failed_machines: Mapping[str, str] = field(default_factory=dict)  # UIDs by name; to be deleted
    failed_nodes: Mapping[str, str] = field(default_factory=dict)  # of those that had one, by Machine
    unrelated_nodes: tuple[str, ...] = ()  # have no member either, but are not the successor
    blocking_nodes: Mapping[str, str] = field(default_factory=dict)  # UIDs of those that are down
    existing_host: str = ""  # the Machine or Node of a successor that somebody has provided
    is_host_reinstalled: bool = False  # its kubelet has to be restarted to register a new Node
    needs_power_off: bool = False  # the old host is running, and the user has to switch it off
    may_leave_host_running: bool = False  # the old Machine has failed, and nobody switches its host off
    needs_address_binding: bool = False  # the user has to give the new Machine a static address
    done: tuple[str, ...] = ()  # for people: the states that this plan finds reached
    note: str = ""  # for people: why the plan is unusual
    bare_metal: BareMetalDecision | None = None
    warning: str = ""  # a reason not to run it

    @property
    def runs_without_guard(self) -> bool:
        """Whether the quorum guard is off until the new member votes."""
        return (self.guard or self.enables_guard) and not self.keeps_guard


@dataclass(frozen=True, slots=True)
class ReplaceDecision:
    """All decisions about one member.

    ``members`` is the list at planning time; ``host`` is the member's host by its SSH name; ``stamp`` is part
    of the names of moved files. ``together`` lists all targets of one procedure, in order, if none can be
    added before all are removed; else it is empty.
    """

    cluster_id: int
    target: Member
    members: tuple[Member, ...]
    case: ReplacementCase
    stamp: str
    host: str
    layout: Layout
    remove: PlannedCommand
    platform: PlatformDecision = field(default_factory=PlatformDecision)
    ailing: tuple[int, ...] = ()  # other failed voters, to be replaced later
    together: tuple[Member, ...] = ()
    beside: bool = False  # the old data is kept next to etcd's directory, and not inside it
    hostname: str | None = None  # what the host calls itself, if the API says that it is the member's node
    # Only etcd's pod was read, so the host itself decides whether the old data can be kept ``beside``.
    is_mount_unknown: bool = False
    has_stopped_pod: bool = False  # the host stays, and has neither a member nor etcd's manifest
    # A machine set creates the new hosts of ``together`` at once, and only when all old Machines are gone.
    has_parallel_successors: bool = False
    # The old Node and its Machine are deleted once the new Node is Ready, and hold a rollout back until then.
    keeps_node_for_successor: bool = False
    # The old host is destroyed first, so that it cannot lift the quorum guard by registering again.
    deletes_machine_before_node: bool = False
    was_host_silent: bool = False  # when the plan was made
    fault: str = field(default="", compare=False)  # its diagnosis, for the incident report

    def format_step_key(self, key: str) -> str:
        """Return the key of this member's step. The steps of all members but the first are numbered."""
        return f"{key} {len(self.replaced_earlier) + 1}" if self.replaced_earlier else key

    def list_blocking_nodes(self) -> list[ReplaceDecision]:
        """Return a decision for each other Node that has to be deleted."""
        return [
            replace(self, target=Member(NO_MEMBER_ID, name), platform=PlatformDecision(node_uid=uid))
            for name, uid in self.platform.blocking_nodes.items()
        ]

    @property
    def name(self) -> str:
        return self.target.label if self.has_member else self.target.name or "the missing node"

    @property
    def label(self) -> str:
        return f"{self.name} ({self.target.hex_id})" if self.has_member else self.name

    @property
    def has_member(self) -> bool:
        return self.target.id != NO_MEMBER_ID

    @property
    def is_exchange(self) -> bool:
        return self.case is ReplacementCase.EXCHANGE

    @property
    def is_removed_by_operator(self) -> bool:
        """Whether the deletion of its Machine makes the etcd operator remove the member."""
        return self.is_exchange and not self.platform.needs_power_off

    @property
    def leaves_before_successor(self) -> bool:
        """Whether the operator removes the member at once, as it does in a control plane that has grown."""
        is_deleted_first = (
            self.is_removed_by_operator and self.platform.rebuild is MachineReplacement.MACHINE_SET
        )
        return (
            is_deleted_first
            and not self.platform.failed_machines
            and 0 < self.platform.minimum_size <= len(self.remaining_members)
        )

    @property
    def _overlaps_with_successor(self) -> bool:
        return self.keeps_node_for_successor or (self.is_exchange and not self.leaves_before_successor)

    @property
    def stops_etcd(self) -> bool:
        return self.case is ReplacementCase.CRASHING and not self.platform.needs_power_off

    @property
    def needs_successor(self) -> bool:
        if self.is_exchange:
            return len(self.remaining_members) < self.platform.size
        return not self.is_removal_only

    @property
    def reusable_name(self) -> str:
        """The old node's name, if its successor may have it too."""
        return "" if self._overlaps_with_successor else self.target.name

    @property
    def may_reuse_name(self) -> bool:
        """Whether the user or the server chooses the new node's name, and not a new Machine."""
        return self.platform.rebuild is MachineReplacement.BY_HAND or self.platform.bare_metal is not None

    @property
    def other_node_names(self) -> set[str]:
        """The nodes that cannot be the successor."""
        members = (*self.members, self.target) if self._overlaps_with_successor else self.remaining_members
        return {*(member.name for member in members), *self.platform.unrelated_nodes}

    @property
    def confirmation_phrase(self) -> str:
        """The text to type for the removal: the member's name, or its ID if the name is ambiguous."""
        if self.target.apart:  # another member has the same name
            return self.target.hex_id
        return self.target.name or self.target.hex_id

    @property
    def is_removal_only(self) -> bool:
        """Whether the member has failed and nothing takes its place."""
        return self.case in {
            ReplacementCase.UNNEEDED,
            ReplacementCase.SURPLUS,
            ReplacementCase.UNSTARTED,
            ReplacementCase.SUPERSEDED,
        }

    @property
    def gets_new_node(self) -> bool:
        """Whether a new host joins OpenShift in its place."""
        return self.needs_successor and self.platform.rebuild is not MachineReplacement.NONE

    @property
    def replaced_earlier(self) -> tuple[Member, ...]:
        """Members of ``together`` that are already replaced when this one is added."""
        return self.together[: self._position]

    @property
    def replaced_later(self) -> tuple[Member, ...]:
        """Members of ``together`` that are removed, but not yet added again, when this one is added."""
        return self.together[self._position + 1 :]

    @property
    def _position(self) -> int:
        """Nodes without a member have the same ID, and differ only by name."""
        keys = [(member.id, member.name) for member in self.together]
        return keys.index((self.target.id, self.target.name)) if keys else 0

    @property
    def marked_ids(self) -> tuple[int, ...]:
        """The IDs that count as marked when this member's removal is judged: its own, then those replaced
        later.
        """
        return (self.target.id, *(m.id for m in self.replaced_later if m.id != NO_MEMBER_ID))

    @property
    def final_voter_count(self) -> int:
        """The number of voters once this member's removal or replacement is finished."""
        added = 1 + len(self.replaced_earlier) if self.needs_successor else 0
        return added + sum(1 for member in self.remaining_members if not member.learner)

    @property
    def missing_voter_count(self) -> int:
        """How many voters the control plane still lacks afterwards."""
        return max(0, self.platform.size - self.final_voter_count)

    @property
    def final_failure_tolerance(self) -> int:
        """How many more voters may fail afterwards, given those that had already failed."""
        return max(0, (self.final_voter_count - 1) // 2 - len(self.ailing))

    @property
    def remaining_members(self) -> tuple[Member, ...]:
        return tuple(member for member in self.members if member.id != self.target.id)

    @property
    def manifest_path(self) -> str:
        return f"{self.layout.resolve(self.layout.manifests)}/{MANIFEST}"

    @property
    def moved_manifest_path(self) -> str:
        """A path next to the directory that the kubelet reads, on the same filesystem."""
        directory = posixpath.dirname(self.layout.resolve(self.layout.manifests))
        return f"{directory}/etcd-pod.replaced-{self.stamp}.yaml"

    @property
    def data_path(self) -> str:
        return f"{self.layout.resolve(self.layout.data)}/member"

    @property
    def moved_data_path(self) -> str:
        return self.layout.build_old_data_path(
            f"replaced-{self.stamp}", inside_data_directory=not self.beside
        )


@dataclass(frozen=True, slots=True)
class Replacement:
    """The decisions for each member of one procedure, and the backup that it offers first."""

    members: tuple[ReplaceDecision, ...]
    backup: BackupDecision | None = None
    accept: tuple[AcceptableRisk, ...] = ()
    no_backup_reason: str = ""  # if set, it asks to go on without one, instead of waiting for one
    outage: Outage | None = None
    paused_pools: tuple[str, ...] = ()  # the machine config pools to pause meanwhile
    pause_mark: str = ""  # left on them, so that a later run can resume them

    @property
    def overrides(self) -> Any:
        return self.members[0].platform.overrides
