"""The diagnosis report for one member: its cause, the advice, the confidence, and every layer."""

from dataclasses import dataclass

from etcdtui.advice_text import Advice, attach_command
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.diagnosis.causes import (
    Cause,
    Confidence,
    Culprit,
    RecommendedAction,
    ReversibleCause,
    capitalize_summary,
)
from etcdtui.model.diagnosis.host_evidence_text import HostObservation
from etcdtui.model.diagnosis.layers import Layer, LayerStatus
from etcdtui.model.sources.evidence_rows import EvidenceRows, make_rows
from etcdtui.text import join_with_and

__all__ = ["Cause", "Confidence", "DiagnosisReport", "Layer", "LayerStatus", "RecommendedAction"]


@dataclass(frozen=True, slots=True)
class DiagnosisReport:
    """The result of diagnosing a member.

    ``summary`` is the cause in one line, and ``step`` is the next safe step. ``command`` performs that step
    and is ready to copy. It must be run on ``host`` or, if that is empty, anywhere that has oc or etcdctl.
    The report is preliminary until ``is_complete`` is set.
    """

    name: str
    layers: tuple[Layer, ...]
    cause: Cause
    confidence: Confidence
    summary: str
    advice: RecommendedAction
    step: str = ""
    command: str = ""
    host: str = ""
    reasons: EvidenceRows = ()
    is_complete: bool = True
    # The repair needs SSH, but the host is reachable only through the API.
    needs_ssh: bool = False
    is_manual: bool = False  # the usual repair for the cause does not apply
    member_id: int = 0
    next_leader_id: int | None = None  # the member that should take over from a slow leader
    culprits: tuple[Culprit, ...] = ()
    alternative_causes: tuple[Cause, ...] = ()
    log_entries: tuple[LogSignature, ...] = ()  # the log messages that the diagnosis relies on
    may_need_replacement: bool = False  # if the recommended checks find nothing that can be repaired
    based_on_timeout: bool = False  # a host that is only busy would look the same
    conditional_replacement: str = ""  # says when to replace it after all; empty if that is not possible
    ruled_out: tuple[ReversibleCause, ...] = ()
    host_observations: tuple[HostObservation, ...] = ()
    unfinished_checks: tuple[str, ...] = ()

    @property
    def is_host_presumed_lost(self) -> bool:
        """Whether the member can be replaced without a warning, because its host stays down.

        Only the user can know whether the machine is lost, and there is no smaller repair to prefer.
        """
        return self.cause is Cause.NODE_DOWN and bool(self.conditional_replacement)

    @property
    def is_repairable(self) -> bool:
        """Whether etcdtui can plan a repair."""
        has_repair = self.cause.info.repair is not None and not (self.needs_ssh or self.is_manual)
        return has_repair or self.next_leader_id is not None

    @property
    def one_line_text(self) -> str:
        """The cause, the step and the command in one line."""
        return Advice(f"{self.summary}.", attach_command(self.step, self.command, self.host))

    @property
    def evidence(self) -> EvidenceRows:
        """The reasons, and the other causes that were or were not ruled out."""
        alternatives = [cause.label for cause in self.alternative_causes]
        return (
            *self.reasons,
            *make_rows("Not ruled out", join_with_and(alternatives)),
            *make_rows("Ruled out", join_with_and(self.ruled_out)),
        )

    @property
    def has_problem(self) -> bool:
        """Whether the member has a problem or its state is unknown."""
        return self.cause is not Cause.HEALTHY

    @property
    def headline(self) -> str:
        """The summary as a sentence without a full stop. A name at the start keeps its case."""
        return capitalize_summary(self.summary, self.name)
