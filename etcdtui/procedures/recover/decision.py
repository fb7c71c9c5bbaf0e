"""What a recovery does with each object. This is stored in the journal, so it holds names, never bodies."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, StrEnum, auto

from etcdtui.text import clean


class Fate(Enum):
    CREATE = auto()
    EXISTS = auto()
    LEFT = auto()
    ENDED = auto()  # it must not run or exist again
    LOST = auto()


class Reason(StrEnum):
    """Why an object has its disposition. The values are stored in the journal."""

    MISSING = "missing"
    VOLUME_KEPT = "volume-kept"
    VOLUME_GONE = "volume-gone"
    SUSPENDED = "suspended"
    NEW_TOKEN = "new-token"
    NO_IMAGES = "no-images"
    RANGE_SHARED = "range-shared"
    NEWEST_VERSION = "newest-version"
    EXISTS = "exists"
    OTHER_RANGE = "other-range"
    GENERATED = "generated"
    OWNED = "owned"
    UNLINKED = "unlinked"
    FINISHED = "finished"
    ONE_SHOT = "one-shot"
    WAS_DELETED = "was-deleted"
    UNREADABLE = "unreadable"
    NOT_SERVED = "not-served"
    UNAVAILABLE = "unavailable"
    FORBIDDEN = "forbidden"
    DELETING = "deleting"
    OWNER_GONE = "owner-gone"
    VOLUME_TAKEN = "volume-taken"
    VOLUME_DELETING = "volume-deleting"
    VOLUME_DELETED = "volume-deleted"

    @property
    def fate(self) -> Fate:
        return next((fate for fate, reasons in _FATES.items() if self in reasons), Fate.LOST)


_FATES = {
    Fate.CREATE: {
        Reason.MISSING,
        Reason.VOLUME_KEPT,
        Reason.VOLUME_GONE,
        Reason.SUSPENDED,
        Reason.NEW_TOKEN,
        Reason.NO_IMAGES,
        Reason.RANGE_SHARED,
        Reason.NEWEST_VERSION,
    },
    Fate.EXISTS: {Reason.EXISTS, Reason.OTHER_RANGE},
    Fate.LEFT: {Reason.GENERATED, Reason.OWNED, Reason.UNLINKED},
    Fate.ENDED: {Reason.FINISHED, Reason.ONE_SHOT, Reason.WAS_DELETED},
}


class Stage(StrEnum):
    """The groups of objects, in the order of creation. Each stage is one step."""

    NAMESPACES = "namespaces"
    ACCESS = "access"
    SETTINGS = "settings"
    CLAIMS = "claims"
    WORKLOADS = "workloads"
    OTHERS = "others"


@dataclass(frozen=True, slots=True)
class Item:
    """One object in the backup.

    ``detail`` adds to the reason. ``unknown`` lists the fields that cannot be decoded. ``objection`` is why
    the server rejected the object in a dry run.
    """

    key: str
    kind: str
    name: str
    reason: Reason
    stage: Stage = Stage.OTHERS
    detail: str = ""
    unknown: tuple[str, ...] = ()
    objection: str = ""

    def __str__(self) -> str:
        return clean(f"{self.kind} {self.name}", 120)


@dataclass(frozen=True, slots=True)
class Source:
    """The local files of the backup. ``cluster_id`` identifies the cluster that the plan was made for."""

    stamp: str
    snapshot: str
    resources: str
    sha256: str
    cluster_id: str = ""


@dataclass(frozen=True, slots=True)
class RecoverDecision:
    """The parameters of a recovery, as stored in its record.

    ``items`` are in the order of creation, and ``namespaces`` are the namespaces that contain them. ``tried``
    counts the items sent to the server in a dry run. Without a ``phrase``, the gate is a plain confirmation.
    """

    source: Source
    namespaces: tuple[str, ...]
    items: tuple[Item, ...]
    phrase: str = ""
    tried: int = 0

    def list_items(self, fate: Fate) -> list[Item]:
        return [item for item in self.items if item.reason.fate is fate]
