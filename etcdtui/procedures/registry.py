"""Rebuild a procedure from its record."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from itertools import pairwise
from typing import Any, get_type_hints

import msgspec

from etcdtui.advice_text import Advice
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.debug_pods import prepend_debug_pod_steps
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, PlannedStep, RunRecord
from etcdtui.procedures.kinds import KINDS

DAMAGED_RECORD_ERRORS = (
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
    ConfigError,
    msgspec.ValidationError,
)
_OTHER_VERSION_HINT = "Resume it with the etcdtui version that started it, or abandon it."


@dataclass(frozen=True, slots=True)
class _CommonParameters:
    """The parameters that every kind stores in addition to its decision."""

    debug_pods: dict[str, str] = field(default_factory=dict)


def rebuild_procedure(run: RunRecord) -> Procedure:
    """Build the procedure that this version makes from the run's decision. Raises NotAllowed."""
    if run.kind not in KINDS or run.schema > SCHEMA_VERSION:
        message = f"“{run.title}” was started by a newer etcdtui, version {run.version}."
        raise NotAllowed(message, _OTHER_VERSION_HINT, code=Refusal.UNREADABLE_RECORD)
    try:
        procedure = build_from_parameters(run.kind, run.id, run.cluster_label, run.parameters)
        common_parameters = msgspec.convert(run.parameters, _CommonParameters)
        return prepend_debug_pod_steps(procedure, common_parameters.debug_pods)
    except DAMAGED_RECORD_ERRORS as exc:
        raise NotAllowed(
            f"The record of “{run.title}” is damaged: {exc}.",
            Advice("Abandon it, and check the hosts for what it ran:", format_cli_command("journal", run.id)),
            code=Refusal.UNREADABLE_RECORD,
        ) from exc


def load_builder(kind: str) -> Callable[[str, str, Any], Procedure]:
    build: Callable[[str, str, Any], Procedure] = import_module(f"{__package__}.{KINDS[kind].module}").build
    return build


def build_from_parameters(kind: str, run_id: str, cluster: str, stored: Mapping[str, Any]) -> Procedure:
    """Raises DAMAGED_RECORD_ERRORS."""
    build = load_builder(kind)
    # The annotation of ``build`` says which class the stored decision is converted to.
    decision = msgspec.convert(stored, get_type_hints(build)["decision"])
    return build(run_id, cluster, decision)


def read_decision[DecisionT](run: RunRecord, decision_type: type[DecisionT]) -> DecisionT | None:
    """Return the run's decision, or None if it cannot be read or is of another type."""
    try:
        decision = rebuild_procedure(run).decision
    except NotAllowed:
        return None
    return decision if isinstance(decision, decision_type) else None


def rebuild_for_resume(run: RunRecord) -> Procedure:
    """Rebuild an interrupted run, if it has today's steps and commands. Raises NotAllowed."""
    procedure = rebuild_procedure(run)
    if not run.has_current_questions or _list_commands(procedure.steps) != _list_commands(run.steps):
        message = f"“{run.title}” was planned by etcdtui {run.version}, which used different steps."
        raise NotAllowed(message, _OTHER_VERSION_HINT, code=Refusal.UNREADABLE_RECORD)
    return procedure


def _list_commands(steps: Sequence[Step | PlannedStep]) -> list[tuple[str, str, list[str]]]:
    """The text of a script may be corrected between versions, so it is left out.

    A script is identified by the name that follows it (its ``$0``), which must change whenever its arguments
    or effects do.
    """
    return [(step.key, step.host, _strip_script(step.argv)) for step in steps]


def _strip_script(argv: tuple[str, ...]) -> list[str]:
    """Return the command without the script text that follows each ``sh -c``."""
    script_indexes = {index + 2 for index, pair in enumerate(pairwise(argv)) if pair == ("sh", "-c")}
    return [arg for index, arg in enumerate(argv) if index not in script_indexes]
