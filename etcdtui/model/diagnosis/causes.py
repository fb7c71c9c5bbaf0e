"""The result of a diagnosis, and lookups in the table of causes, whose rows are in ``cause_table``."""

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.advice_text import Advice, ShellCommand, attach_command
from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.diagnosis.cause_info import (
    CanReturn,
    CauseInfo,
    OnRestart,
    OnRestore,
    RecommendedAction,
    Repair,
    RepairKind,
    ReversibleCause,
    RoutineWork,
    Trait,
)
from etcdtui.model.diagnosis.cause_table import DISARM_COMMAND, START_KUBELET_COMMAND, Cause
from etcdtui.model.sources.evidence_rows import EvidenceRows

__all__ = [
    "DISARM_COMMAND",
    "START_KUBELET_COMMAND",
    "CanReturn",
    "Cause",
    "CauseInfo",
    "OnRestart",
    "OnRestore",
    "RecommendedAction",
    "Repair",
    "RepairKind",
    "ReversibleCause",
    "RoutineWork",
    "Trait",
]


class Confidence(StrEnum):
    """How certain a diagnosis is."""

    CERTAIN = "certain"  # independent sources agree
    LIKELY = "likely"  # one source says so, and none disagrees
    UNSURE = "unsure"  # too few responses, or sources disagree


_CAUSES_BY_CODE: dict[str | None, Cause] = {cause.value: cause for cause in Cause}

CHECK_HOST_LOAD_STEP = "Check its log, and the load on its host. Do not remove the member"
DIAGNOSE_AGAIN_STEP = "Diagnose it again while it is slow. Do not remove the member"
STOP_BEFORE_REPLACING_ADVICE = (
    "Before you replace it, stop its etcd by moving etcd-pod.yaml out of /etc/kubernetes/manifests."
)
START_KUBELET_WITHOUT_API_STEP = "Start the kubelet over SSH or from the console"
FIND_OVERLOAD_STEP = "Look for heavy load from clients, or slow disks. Do not restart or restore etcd"


def format_default_step(cause: Cause, hints: HintStyle) -> str:
    """Return the cause's default step, with the keys or commands filled in."""
    template = cause.info.step
    values = {
        "logs": hints.format_key(ReadKey.LOGS),
        "hashes": hints.format_key(ReadKey.HASHES),
        "space": hints.format_key(ReadKey.SPACE),
        "certificates": hints.format_help_command("certificates"),
        "audit": hints.format_key_hint("press a in the diagnosis", "diagnose --audit"),
    }
    again = hints.choose_wording(" (r)", "")
    for name, hint in values.items():
        before, placeholder, after = template.partition(f"{{{name}}}")
        if placeholder and isinstance(hint, ShellCommand):  # It follows the sentence that would name the key.
            rest, _, later = after.removeprefix(")").format(again=again).partition(". ")
            return Advice(attach_command(before.rstrip(" (:") + rest, hint), later)
    return template.format(again=again, **values)


def find_cause(code: str | None) -> Cause | None:
    """Return the cause with this code, or None if only a finding has it."""
    return _CAUSES_BY_CODE.get(code)


def has_trait(code: str | None, traits: Trait) -> bool:
    """Return whether the code's cause has any of the traits. The code of a finding, or None, has none."""
    cause = find_cause(code)
    return cause is not None and bool(cause.info.traits & traits)


def list_causes(traits: Trait) -> tuple[Cause, ...]:
    """Return the causes that have any of the traits."""
    return tuple(cause for cause in Cause if has_trait(cause, traits))


class CulpritKind(StrEnum):
    """The kind of thing that is to blame for slowness. The values appear in JSON output."""

    DEVICE = "device"
    PROCESS = "process"
    MEMBER = "member"
    RESOURCE = "resource"
    ACCOUNT = "account"


@dataclass(frozen=True, slots=True)
class Culprit:
    kind: CulpritKind
    name: str


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The result of a diagnosis rule.

    ``summary`` states the problem in one line, and ``reasons`` are the evidence for it, the deciding row
    first. If set, ``step``, ``command`` and ``advice`` override the cause's defaults.

    ``based_on_timeout`` means that the diagnosis relies on missing responses. A busy host looks the same, so
    it is not final until all timeouts have expired.
    """

    cause: Cause
    summary: str
    reasons: EvidenceRows = ()
    confidence: Confidence = Confidence.LIKELY
    step: str = ""
    command: str | None = None  # empty for no command
    advice: RecommendedAction | None = None
    based_on_timeout: bool = False
    culprits: tuple[Culprit, ...] = ()
    alternative_causes: tuple[Cause, ...] = ()  # causes that the evidence does not rule out
    log_entries: tuple[LogSignature, ...] = ()  # the log messages that the diagnosis relies on
    is_manual: bool = False  # the usual repair for the cause does not apply
    shows_corruption: bool = False  # etcd found data and could not decode it
    may_need_replacement: bool = False  # if the recommended checks find nothing that can be repaired


def capitalize_summary(summary: str, member_name: str) -> str:
    """Capitalize ``summary`` to start a sentence, unless it starts with "etcd" or the member's name."""
    if summary.startswith((member_name, "etcd ")):
        return summary
    return f"{summary[:1].upper()}{summary[1:]}"
