"""The actions that can be asked about, and the obstacles that they can meet."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import NextStep
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.invariants.checks import InvariantCheck
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.sources.unknown import Unknown

# A reason starts with one of these words or with a name, which is never capitalized.
_OPENING_WORDS = frozenset({"a", "an", "it", "its", "no", "other", "quorum", "rollouts", "running", "the"})

DISK_RESERVE_BYTES = 64 << 20  # must stay free in addition to a new database file


class Action(Enum):
    TAKE_DOWN = auto()  # for a reboot
    PATCH = auto()  # a reboot that is followed by that of the next node
    DEFRAGMENT = auto()
    START_DEFRAGMENTATION = auto()  # in addition, when it is planned
    LEAD = auto()
    CLEAR_NOSPACE = auto()
    REPAIR = auto()  # without stopping any etcd
    FREE_DISK = auto()
    APPROVE_REQUESTS = auto()  # for the certificates of nodes
    RESTART_HUNG = auto()
    RENEW_INVALID_CERTIFICATE = auto()
    RENEW_EXPIRING_CERTIFICATE = auto()
    STOP_MEMBER = auto()
    RESTART_RESTORED = auto()  # to get rid of the pod of a quorum restore
    REMOVE_FROM_LIST = auto()  # the one step of a removal, replacement or exchange that changes the quorum
    CLEAN_UP_HOST = auto()  # of a failed member: stop its etcd, or delete its objects
    RETIRE = auto()  # in addition to a node's removal, give up its place
    REMOVE = auto()  # without a successor
    REPLACE = auto()
    ADD_NODE = auto()  # for a node that has no member
    EXCHANGE = auto()
    CONTINUE_EXCHANGE = auto()  # while its own rollouts may be running
    COMMIT_TO_EXCHANGE = auto()  # in addition, before its first change and before the old member leaves
    ROLL_OUT = auto()  # a step of a replacement, after which the members restart in turn
    AWAIT_OPERATOR = auto()  # anything else that prepares a node for its member
    RESTORE = auto()  # on the recovery host
    REJOIN = auto()  # on the other hosts of a restore


@dataclass(frozen=True, slots=True)
class RemovalFacts:
    """What the rules for a removal need besides the view."""

    marked: Collection[int] = ()  # all members that are to be removed, in order
    diagnosis: DiagnosisReport | None = None  # of the target, from a probe that was made for this removal
    first_fault: DiagnosisReport | None = None  # the one of its problems that has to be solved first


class ObstacleKind(Enum):
    FAULT = auto()  # refuses the action
    UNKNOWN = auto()  # refuses it until the members report their state
    WARNING = auto()  # is solved first by the next steps, but a plan only advises against going on
    RISK = auto()  # lets it go on once the user has typed a phrase
    UNCHECKED = auto()  # a source was not read; it is waited for if it is late, and otherwise named


@dataclass(frozen=True, slots=True)
class Acceptance:
    """How a risk is accepted. ``node`` is set if several nodes can have the risk."""

    title: str
    phrase: str
    node: str = ""
    causes: tuple[str, ...] = ()


OUTAGE_PHRASE = "accept outage"
OUTAGE_ACCEPTANCE = Acceptance("Accept the outage", OUTAGE_PHRASE)


@dataclass(frozen=True, slots=True)
class Obstacle:
    """``reason`` is a clause without a full stop, and ``hint`` says in full sentences what to do.

    One that refuses the action always has a hint, which is the step of its code by default.
    """

    code: Refusal
    reason: str
    hint: str = ""
    member_ids: tuple[int, ...] = ()  # whose next steps remove it
    kind: ObstacleKind = ObstacleKind.FAULT
    acceptance: Acceptance | None = None  # of a risk
    source: Unknown | None = None  # that was not checked
    unprobed_name: str = ""  # of the member, if that source is its probe
    diagnosis: DiagnosisReport | None = None  # the fault, if its cure removes the obstacle
    violation: InvariantCheck | None = None
    next_step: NextStep | None = None  # added from the assessment, which the rules cannot read

    def __post_init__(self) -> None:
        if self.is_blocking and not self.hint:
            object.__setattr__(self, "hint", self.code.step)

    @classmethod
    def from_warning(cls, code: Refusal, reason: str, hint: str = "") -> Obstacle:
        return cls(code, reason, hint, kind=ObstacleKind.WARNING)

    @classmethod
    def from_missing_data(cls, reason: str, hint: str = "", member_ids: tuple[int, ...] = ()) -> Obstacle:
        return cls(Refusal.STALE_DATA, reason, hint, member_ids, ObstacleKind.UNKNOWN)

    @property
    def is_blocking(self) -> bool:
        return self.kind in (ObstacleKind.FAULT, ObstacleKind.UNKNOWN)

    @property
    def is_late(self) -> bool:
        """Whether a source is missing that has not failed, so that waiting may be all that is needed."""
        return self.source is not None and self.source.is_late

    @property
    def sentence(self) -> str:
        return format_as_sentence(self.reason)

    @property
    def message(self) -> str:
        return Advice(self.sentence, self.hint)


def format_as_sentence(clause: str) -> str:
    word, space, rest = clause.partition(" ")
    return f"{word.capitalize() if word in _OPENING_WORDS else word}{space}{rest}."


def format_as_clause(sentence: str) -> str:
    """Turn a sentence into the ``reason`` of an obstacle."""
    word, space, rest = sentence.removesuffix(".").partition(" ")
    return f"{word.lower() if word.lower() in _OPENING_WORDS else word}{space}{rest}"


def find_blocker(obstacles: Iterable[Obstacle]) -> Obstacle | None:
    """Return the first obstacle that refuses the action."""
    return next((obstacle for obstacle in obstacles if obstacle.is_blocking), None)
