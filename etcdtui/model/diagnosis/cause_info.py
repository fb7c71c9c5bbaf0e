"""The fields of a row in the table of causes."""

from dataclasses import KW_ONLY, dataclass
from enum import Enum, Flag, StrEnum, auto


class RecommendedAction(StrEnum):
    """The action that is recommended for a member."""

    WAIT = "wait"
    RESTART = "restart"
    REPAIR = "repair in place"
    REPLACE = "replace"
    REMOVE = "remove"
    LEAVE = "do not touch"


class CanReturn(Enum):
    """Whether a member that has failed with this cause can vote again. Without quorum, this decides between
    a repair and a restore.
    """

    WITH_ITS_DATA = auto()  # the cause is no reason to doubt it, so the member's state and data decide
    DATA_UNCERTAIN = auto()  # its data may or may not be intact
    HOST_DOWN = auto()  # only if its host comes back
    FATAL_DATA = auto()  # no: it exits at every start, even if its database is readable
    GONE = auto()  # no: it is no longer part of this cluster

    @property
    def is_lost(self) -> bool:
        return self in (CanReturn.FATAL_DATA, CanReturn.GONE)


class OnRestart(Enum):
    """Whether a member that still votes with this cause survives a restart, as in a rollout."""

    NO_WORSE = auto()  # it comes back, or a member with this cause has no vote to lose
    STAYS_DOWN = auto()  # it votes only until then, so work that restarts every member is refused
    ALREADY_AT_RISK = (
        auto()
    )  # it may stop at any moment, or could not reconnect, so its vote is not counted on


class OnRestore(Enum):
    """Whether a restore works on a host with this cause. ``obstacles/restore_rules.py`` acts on it."""

    NO_OBSTACLE = auto()  # it adds nothing to the restore's own checks, such as that the host answers
    MAY_FAIL_NEW_DATA = auto()  # a restored etcd may run on this host, or may not
    FAILS_ANY_DATA = auto()  # no etcd runs on this host, whatever its data
    HOLDS_PODS = auto()  # moving a manifest neither stops nor starts its etcd


class RoutineWork(Flag):
    """Work during which the rules find a cause although nothing is wrong."""

    NONE = 0
    ROLLOUT = auto()  # a restart of etcd for a new revision
    REBOOT = auto()  # at any time of a node's update or reboot
    BOOT = auto()  # only while the host shuts down or starts its services


class ReversibleCause(StrEnum):
    """An explanation that needs no replacement. The values appear in JSON output."""

    MOUNT = "mount"
    READ_ONLY = "read-only filesystem"
    PERMISSIONS = "permissions"
    HOSTNAME = "host name"
    ADDRESS = "address"
    MEMORY = "memory"
    RUNTIME = "container runtime"
    CONFIGURATION = "configuration"


class Trait(Flag):
    """What some causes have in common. Code outside the rules asks for a trait, and never lists causes."""

    NONE = 0

    # What kind of cause it is
    ROUTINE = auto()  # work in progress, which is not a fault
    RESTARTING = auto()  # etcd is on its way down or up
    JOINING = auto()  # a normal stage for a learner
    EARLY_WARNING = auto()  # nothing has failed yet, so it can wait while quorum is lost
    SLOW = auto()  # the member works, but another should lead
    CLIENT_LOAD = auto()  # the audit log shows who is to blame
    SLOWS_ALL_MEMBERS = auto()  # members that have it at the same time share one finding
    MAY_HIDE_SLOWNESS = auto()  # a profile may replace it with a cause of slowness
    MAY_FOLLOW_WRITE_LOAD = auto()  # a client's many writes can cause it
    CLOCK = auto()  # about the host's clock
    CERTIFICATE = auto()  # about one of the member's certificates
    EXPLAINS_ABSENT_NODE = auto()  # a Node that is down or cordoned needs no finding of its own
    BLAMES_MEMBER = auto()  # a violated invariant is reported for the members that it names

    # How much is known
    UNEXAMINED = auto()  # the probes have no result, so the member's state is unknown
    INCONCLUSIVE = auto()  # the diagnosis has ended without finding a fault
    NO_PROCESS_FOUND = auto()  # all that may be known about an etcd that the kubelet does not start
    NEEDS_EVIDENCE = auto()  # the summary does not say what to do, so a refusal quotes the evidence
    OTHER_HOST = auto()  # what was read may come from another machine

    # What it means for a member that still votes
    HIDDEN_RISK = auto()  # only a probe finds it, and it is reported as a member at risk

    # Where its step goes among the next steps
    COMES_FIRST = auto()  # no member runs for long on this host, whether repaired, replaced or restored
    BREAKS_NEW_MEMBER = auto()  # a replacement would fail on this host too
    DELAYS_OTHER_NODES = auto()  # their rollouts and successors wait for this Node, also if it has no member
    DEPENDENT = auto()  # it ends when another member's problem does
    CLUSTER_WIDE = auto()  # one step serves all nodes
    CHANGES_MEMBERS = auto()  # the step adds or removes a member
    STOPS_MEMBER = auto()  # the step takes its vote away for a while
    AFFECTS_API = auto()  # replacements and operators rely on the API, so it comes before them
    MAY_FOLLOW_SLOWNESS = auto()  # a slow member or host can cause it, and then comes first

    # What its repair needs
    CURE_LEAVES_ETCD = auto()  # it touches no manifest, data or member, so it undoes no open run
    NEEDS_SSH = auto()  # a debug pod needs a working kubelet, and planning does not create one
    NEEDS_KUBELET = auto()  # the repair stops or restarts etcd
    DATA_OUT_OF_REACH = auto()  # its data cannot be moved away now
    HAS_MANUAL_REPAIR = auto()  # the manual has a way that works while the planned one is blocked


class RepairKind(Enum):
    """A repair that etcdtui can plan. It selects the steps, and the obstacles that block them."""

    START_KUBELET = auto()
    RESTART_FROZEN = auto()
    RESTART_HUNG = auto()  # unlike a frozen process, a hung one may still vote
    RESTORE_MANIFEST = auto()
    RENEW_INVALID_CERTIFICATE = auto()
    RENEW_EXPIRING_CERTIFICATE = auto()
    SYNC_CLOCK = auto()
    FREE_DISK = auto()
    CLEAR_NOSPACE = auto()


@dataclass(frozen=True, slots=True)
class Repair:
    kind: RepairKind
    goal: str  # completes "Press F to ..."


@dataclass(frozen=True, slots=True)
class CauseInfo:
    """The row of a cause: its default remedy, and how the rest of the program treats it.

    ``step`` is the next safe step and starts with a verb; see ``format_default_step``. ``command`` is ready
    to copy, and performs the step or shows what it needs. It must be run on the member's host unless
    ``runs_anywhere`` is set. Fields such as {id} and {disk} are replaced with the member's values.

    ``can_return``, ``on_restart`` and ``on_restore`` have no default, because the answer that blocks nothing
    is the dangerous one to give by accident.
    """

    code: str
    meaning: str  # for the manual's list of codes
    advice: RecommendedAction
    step: str
    command: str = ""
    _: KW_ONLY
    can_return: CanReturn
    on_restart: OnRestart
    on_restore: OnRestore
    runs_anywhere: bool = False
    repair: Repair | None = None
    wait_seconds: float = 0.0  # how long it may take, if it ends by itself
    finding_code: str = ""  # the value of a ``FindingCode``, for a host's condition or a cause of slowness
    shared_summary: str = ""  # for a cause of slowness that all members have
    shared_suspects: str = ""  # what to look at in that case
    when_to_replace: str = "If it cannot be repaired, replace it"  # if a rule sets ``may_need_replacement``
    # Each check looks for one form of a fault. Under this cause, passing it does not clear the whole topic.
    reversible_topics: tuple[ReversibleCause, ...] = ()
    explained_by: RoutineWork = RoutineWork.NONE
    traits: Trait = Trait.NONE
