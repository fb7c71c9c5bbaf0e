"""What to tell the user about an object of a recovery: what happens to it, and what to do about that."""

from collections.abc import Mapping
from typing import NamedTuple

from etcdtui.procedures.recover.decision import Caution, DispositionReason


class Remark(NamedTuple):
    """``summary`` follows a list of names. ``advice`` may contain {extract} and {allow}."""

    summary: str
    advice: str = ""


EXTERNAL_ADDRESS_ADVICE = (
    "To request an old IP address again, set it in the Service's spec.loadBalancerIP or your provider's "
    "annotation, or in the Gateway's spec.addresses. Otherwise, update DNS and firewalls."
)

# In order of importance
REMARK_BY_REASON: Mapping[DispositionReason, Remark] = {
    DispositionReason.VOLUME_DELETING: Remark(
        "the volume is being deleted",
        "Set its persistentVolumeReclaimPolicy to Retain now. If its disk still exists, recover again.",
    ),
    DispositionReason.STARTED_WITHOUT_DATA: Remark(
        "started by someone else, although these claims lack their old volumes",
        "Stop it, and pause whatever deploys it, until the data is back.",
    ),
    DispositionReason.OTHER_VOLUME: Remark(
        "exists, but is not bound to its old volume",
        "Check which volume has the data. To return to the old one if it still exists, set both to Retain, "
        "delete the claim and its workloads, and recover again. To keep the new one, {allow}",
    ),
    DispositionReason.VOLUME_MISSING: Remark(
        "the volume is gone",
        "Restore its data from a backup of your storage into a claim with this name, then {allow}",
    ),
    DispositionReason.VOLUME_TAKEN: Remark(
        "the volume or its disk is in use elsewhere", "Check who uses it before you release it."
    ),
    DispositionReason.VOLUME_MISMATCH: Remark(
        "cannot be bound, because the volume does not match",
        "If it is the right disk, set the volume to Retain, and put the claim's namespace and name in its "
        "spec.claimRef. To change its volume mode, create it again. Then recover again.",
    ),
    DispositionReason.NOT_BOUND: Remark(
        "not bound to its volume, so its pods cannot start",
        "Fix the cause that the claim's events show, or delete the claim once its volume is set to Retain. "
        "Then recover again.",
    ),
    DispositionReason.DATA_MISSING: Remark(
        "held back, because these claims lack their old volumes", "To start without those volumes, {allow}"
    ),
    DispositionReason.VOLUME_GONE: Remark(
        "created empty, without the old volume", "If that volume still exists, set its policy to Retain now."
    ),
    DispositionReason.OTHER_VOLUME_ALLOWED: Remark("stays on another volume than before"),
    DispositionReason.OTHER_SUBJECTS: Remark(
        "created by someone else, without these subjects", "Add them again."
    ),
    DispositionReason.OTHER_RANGE: Remark(
        "now has a different UID range, so pods may be unable to read their old files"
    ),
    DispositionReason.RANGE_SHARED: Remark("gets its old UID range, which another namespace now uses"),
    DispositionReason.REFUSED: Remark("refused by the API"),
    DispositionReason.ABSENT: Remark(
        "not in the cluster at the end",
        "Recover again. If it disappears, look for a controller that deletes it.",
    ),
    DispositionReason.NOT_RECREATED: Remark(
        "not recreated by the controller in time", "It may still be starting. Check the owner's events."
    ),
    DispositionReason.UNREADABLE: Remark("cannot be read"),
    DispositionReason.NOT_SERVED: Remark(
        "kind not served", "Install its operator, or recover its CRD first."
    ),
    DispositionReason.VERSION_NOT_SERVED: Remark(
        "stored in a version that is no longer served", "Convert it by hand. To print it, run: {extract}"
    ),
    DispositionReason.UNAVAILABLE: Remark(
        "the API is not responding for this kind", "Recover again when it does."
    ),
    DispositionReason.FORBIDDEN: Remark("permission denied"),
    DispositionReason.DELETING: Remark("still being deleted", "Make a new plan when it is gone."),
    DispositionReason.OWNER_GONE: Remark("created by an owner that is missing", "Recover the owner."),
    DispositionReason.OWNER_PAUSED: Remark("not recreated while the owner is paused"),
    DispositionReason.VOLUME_DELETED: Remark("its reclaim policy deleted the disk too"),
    DispositionReason.NO_IMAGES: Remark("created without pushed images", "Build or push them again."),
    DispositionReason.NEWEST_VERSION: Remark("may install a newer version of the operator"),
    DispositionReason.UNLINKED: Remark("recreated by the cluster without these settings", "Add them again."),
    DispositionReason.NEW_TOKEN: Remark("created with a new token"),
    DispositionReason.SUSPENDED: Remark("created suspended, in case the work has finished since"),
    DispositionReason.VOLUME_KEPT: Remark("bound to the retained volume again"),
    DispositionReason.OWNER_HELD_BACK: Remark("the owner is held back"),
    DispositionReason.ONE_SHOT: Remark(
        "looks like a one-time request, which would run again", "To create it anyway, recover it by name."
    ),
    DispositionReason.FINISHED: Remark("finished, so not started again", "To print it, run: {extract}"),
    DispositionReason.WAS_DELETED: Remark("being deleted at the time of the backup", "Use an older backup."),
    DispositionReason.LEFT_TO_OLM: Remark(
        "left to OLM, which creates it when it installs the operator",
        "Check whether its install plan needs approval.",
    ),
    DispositionReason.OWNED: Remark(
        "the owner exists and has not recreated it", "To create it anyway, recover it by name."
    ),
    DispositionReason.GENERATED: Remark("left to the cluster, which has not recreated it"),
    DispositionReason.CREDENTIAL: Remark("generated credentials, which the cluster issues again if needed"),
    DispositionReason.OWNER_SKIPPED: Remark("the owner is skipped or suspended"),
    DispositionReason.OLD_REVISION: Remark("earlier revisions, so there is nothing to roll back to"),
    DispositionReason.RECORD: Remark("events and other records", "To print them, run: {extract}"),
}

REMARK_BY_CAUTION: Mapping[Caution, Remark] = {
    Caution.PAUSED: Remark("paused, so it starts no pods", "Resume it with oc rollout resume."),
    Caution.UNFINISHED_ROLLOUT: Remark(
        "its rollout was unfinished, and now every pod gets the new version",
        "If that version is faulty, recover from an older backup instead.",
    ),
    Caution.MAY_RUN_AGAIN: Remark("looks like a one-time request, and may be carried out again"),
    Caution.OPERATION_DROPPED: Remark("created without its pending operation, which is not carried out"),
    Caution.STATUS_LOST: Remark(
        "created without status, where an operator may keep IDs that match its data",
        "Check the operator's recovery guide. To see the status, run: {extract} --with-status",
    ),
}
