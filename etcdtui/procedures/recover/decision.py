"""What a recovery does with each object. This is stored in the journal, so it holds names, never bodies."""

from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from typing import NamedTuple

from etcdtui.text import sanitize


class Disposition(Enum):
    CREATE = auto()
    EXISTS = auto()
    LEFT_TO_CONTROLLER = auto()
    SKIP = auto()  # it must not run or exist again, or is of no use
    HOLD_BACK = auto()  # it would start without its data, or its owner does not start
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
    VOLUME_MISSING = "volume-missing"
    VOLUME_MISMATCH = "volume-mismatch"
    NOT_BOUND = "not-bound"
    OTHER_VOLUME = "other-volume"
    OTHER_VOLUME_ALLOWED = "other-volume-allowed"
    DATA_MISSING = "data-missing"
    OWNER_HELD_BACK = "owner-held-back"
    OWNER_SKIPPED = "owner-skipped"
    OWNER_PAUSED = "owner-paused"
    LEFT_TO_OLM = "left-to-olm"
    RECORD = "record"
    CREDENTIAL = "credential"
    OLD_REVISION = "old-revision"
    VERSION_NOT_SERVED = "version-not-served"
    # These are known only during the run.
    REFUSED = "refused"
    ABSENT = "absent"
    NOT_RECREATED = "not-recreated"
    OTHER_SUBJECTS = "other-subjects"
    STARTED_WITHOUT_DATA = "started-without-data"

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
    Disposition.EXISTS: {
        DispositionReason.EXISTS,
        DispositionReason.OTHER_RANGE,
        DispositionReason.OTHER_VOLUME,
        DispositionReason.OTHER_VOLUME_ALLOWED,
        DispositionReason.OTHER_SUBJECTS,
    },
    Disposition.LEFT_TO_CONTROLLER: {
        DispositionReason.GENERATED,
        DispositionReason.OWNED,
        DispositionReason.UNLINKED,
        DispositionReason.LEFT_TO_OLM,
    },
    Disposition.SKIP: {
        DispositionReason.FINISHED,
        DispositionReason.ONE_SHOT,
        DispositionReason.WAS_DELETED,
        DispositionReason.OWNER_SKIPPED,
        DispositionReason.RECORD,
        DispositionReason.CREDENTIAL,
        DispositionReason.OLD_REVISION,
    },
    Disposition.HOLD_BACK: {
        DispositionReason.DATA_MISSING,
        DispositionReason.OWNER_HELD_BACK,
        DispositionReason.OWNER_PAUSED,
    },
}


class ObjectVerdict(NamedTuple):
    """The reason for an object's disposition. The other fields are those of ``RecoveryItem``."""

    reason: DispositionReason
    detail: str = ""
    awaited_after: str = ""


class Caution(StrEnum):
    """A way in which a created object will differ from the original. The values are stored in the journal."""

    PAUSED = "paused"
    UNFINISHED_ROLLOUT = "unfinished-rollout"
    STATUS_LOST = "status-lost"
    OPERATION_DROPPED = "operation-dropped"
    MAY_RUN_AGAIN = "may-run-again"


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
    cautions: tuple[Caution, ...] = ()
    named: bool = False  # the user asked for this very object
    api_version: str = ""  # in which it is created, if that is not the stored one
    claims: tuple[str, ...] = ()  # keys of the volume claims whose data it needs
    top_owner: str = ""  # the last in its chain of controllers
    awaited_after: str = ""  # key of the item after whose creation a controller must recreate this one
    external_address: str = ""  # that it had in the backup

    @property
    def disposition(self) -> Disposition:
        return self.reason.disposition

    @property
    def label(self) -> str:
        """The kind and the whole name."""
        return sanitize(f"{self.kind} {self.name}", 400)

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
    unlinked_count: int = 0  # objects of an earlier recovery that still lack managers or owners

    def list_items(self, disposition: Disposition) -> list[RecoveryItem]:
        return [item for item in self.items if item.disposition is disposition]
