"""What a recovery does with each object. This is stored in the journal, so it holds names, never bodies."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, StrEnum, auto

from etcdtui.text import sanitize


class Disposition(Enum):
    CREATE = auto()
    EXISTS = auto()
    LEFT_TO_CONTROLLER = auto()
    FINISHED = auto()  # it must not run or exist again
    UNRECOVERABLE = auto()


class DispositionReason(StrEnum):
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
    def disposition(self) -> Disposition:
        for disposition, reasons in _REASONS_BY_DISPOSITION.items():
            if self in reasons:
                return disposition
        return Disposition.UNRECOVERABLE


_REASONS_BY_DISPOSITION = {
    Disposition.CREATE: {
        DispositionReason.MISSING,
        DispositionReason.VOLUME_KEPT,
        DispositionReason.VOLUME_GONE,
        DispositionReason.SUSPENDED,
        DispositionReason.NEW_TOKEN,
        DispositionReason.NO_IMAGES,
        DispositionReason.RANGE_SHARED,
        DispositionReason.NEWEST_VERSION,
    },
    Disposition.EXISTS: {DispositionReason.EXISTS, DispositionReason.OTHER_RANGE},
    Disposition.LEFT_TO_CONTROLLER: {
        DispositionReason.GENERATED,
        DispositionReason.OWNED,
        DispositionReason.UNLINKED,
    },
    Disposition.FINISHED: {
        DispositionReason.FINISHED,
        DispositionReason.ONE_SHOT,
        DispositionReason.WAS_DELETED,
    },
}


class RecoveryStage(StrEnum):
    """The groups of objects, in the order of creation. Each stage is one step."""

    NAMESPACES = "namespaces"
    ACCESS = "access"
    SETTINGS = "settings"
    CLAIMS = "claims"
    WORKLOADS = "workloads"
    OTHERS = "others"


@dataclass(frozen=True, slots=True)
class RecoveryItem:
    """One object in the backup.

    ``detail`` adds to the reason. ``unknown`` lists the fields that cannot be decoded. ``objection`` is why
    the server rejected the object in a dry run.
    """

    key: str
    kind: str
    name: str
    reason: DispositionReason
    stage: RecoveryStage = RecoveryStage.OTHERS
    detail: str = ""
    unknown: tuple[str, ...] = ()
    objection: str = ""

    def __str__(self) -> str:
        return sanitize(f"{self.kind} {self.name}", 120)


@dataclass(frozen=True, slots=True)
class RecoverySource:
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

    source: RecoverySource
    namespaces: tuple[str, ...]
    items: tuple[RecoveryItem, ...]
    phrase: str = ""
    tried: int = 0

    def list_items(self, disposition: Disposition) -> list[RecoveryItem]:
        return [item for item in self.items if item.reason.disposition is disposition]
