"""The stages of a restore, from the first page to the run, as one line that marks the current one."""

from collections.abc import Sequence
from enum import StrEnum

from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.ui.rendering.styled_text import Line, Role, Span


class RestoreStage(StrEnum):
    ADVICE = "Advice"
    BACKUP = "Backup"
    HOST = "Host"
    PLAN = "Plan"
    RUN = "Run"


SURVIVOR_STAGES = (RestoreStage.ADVICE, RestoreStage.PLAN, RestoreStage.RUN)


def list_stages(procedure: Procedure) -> tuple[RestoreStage, ...]:
    """List the stages that lead to this run. Only a restore has any."""
    if procedure.kind not in RESTORE_KINDS:
        return ()
    from etcdtui.procedures.restore.decision import RestoreTargets

    source = procedure.get_decision(RestoreTargets).source
    return SURVIVOR_STAGES if source.is_survivor else tuple(RestoreStage)


def render_stages(
    current: RestoreStage | None,
    stages: Sequence[RestoreStage] = tuple(RestoreStage),
    *,
    has_warning: bool = False,
) -> Line:
    """Render the stages, as in "✓ Advice → ● Backup → ○ Host". Without a ``current`` one, all are done.

    ``has_warning`` means that the current stage has ended but left something to do.
    """
    current_index = len(stages) if current is None else stages.index(current)
    spans: list[Span] = []
    for index, stage in enumerate(stages):
        if spans:
            spans.append((" → ", Role.MUTED))
        if index < current_index:
            spans += [("✓ ", Role.GOOD), (stage.value, Role.PLAIN)]
        elif index == current_index and has_warning:
            spans.append((f"▲ {stage.value}", Role.WARN))
        elif index == current_index:
            spans.append((f"● {stage.value}", Role.KEY))
        else:
            spans.append((f"○ {stage.value}", Role.MUTED))
    return tuple(spans)
