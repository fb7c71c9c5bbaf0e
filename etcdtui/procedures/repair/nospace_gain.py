"""Predicts how much space the NOSPACE repair will free.

It is measured during planning or, if that takes too long, by a step of the run.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice
from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import ReadKey
from etcdtui.local_files import ProgressMeter
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.defragmentation import get_database_size
from etcdtui.model.planning.space_advice import (
    advise_deletions,
    describe_reclaimable_space,
    find_lowest_quota,
)
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import (
    Gate,
    LabelledLines,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with_warnings,
)
from etcdtui.procedures.space import Measurable
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_size, join_with_and, sanitize

SNAPSHOT_START_TIMEOUT = 8.0  # seconds for the snapshot to start arriving
MEASURE_TIMEOUT = 30.0  # seconds in total; short, because the cluster is rejecting writes meanwhile
ESTIMATED_BYTES_PER_SECOND = 30 << 20
GAIN_LABEL = "Gain"
TOO_LARGE_LABEL = "Too large"
LARGEST_LABEL = "Largest"
MEASURE_STEP_KEY = "measure"


@dataclass(frozen=True, slots=True)
class GainPrediction:
    """The space that the repair is expected to free.

    If it is too little, ``gain`` also has rows on what to delete. ``error`` says why it was not measured.
    ``postponed`` means that measuring only ran out of time.
    """

    gain: LabelledLines
    error: str = ""
    postponed: bool = False


def predict_gain(
    cluster: Measurable, view: ClusterView, clock: Callable[[], float] = time.monotonic
) -> GainPrediction:
    """Measure how much space the repair will free. If that fails or takes too long, give a lower bound."""
    members = assess_cluster(view).health.members
    started = clock()
    fraction_done = 0.0

    def record_progress(_: str, done: int, total: int) -> None:
        nonlocal fraction_done
        fraction_done = max(fraction_done, min(1.0, done / max(total, 1)))

    def is_too_slow() -> bool:
        # The deadline moves with the progress, so a transfer that cannot finish in time is stopped early.
        deadline = SNAPSHOT_START_TIMEOUT + (MEASURE_TIMEOUT - SNAPSHOT_START_TIMEOUT) * fraction_done
        return clock() - started > deadline

    try:
        space = cluster.measure_space(record_progress, is_too_slow)
    except EtcdTuiError as error:
        databases = [get_database_size(member_health) for member_health in members]
        reclaimable_bytes = min((database.gain for database in databases if database), default=0)
        if isinstance(error, Cancelled):
            return GainPrediction(
                ((GAIN_LABEL, f"at least {format_size(reclaimable_bytes)}; not measured yet"),),
                postponed=True,
            )
        gain = Advice(
            f"at least {format_size(reclaimable_bytes)}; to measure it, run", format_key(ReadKey.SPACE)
        )
        return GainPrediction(((GAIN_LABEL, gain),), f"The history was not measured: {error.message}")
    return GainPrediction(_format_gain_rows(space, members))


def is_gain_too_small(gain: LabelledLines) -> bool:
    """Return whether the rows after the first say what to delete, rather than only what is largest."""
    return any(label != LARGEST_LABEL for label, _ in gain[1:])


def make_measure_step(database_bytes: int) -> Step:
    """Return the step that measures a database which is too large to measure during planning."""
    return Step(
        key=MEASURE_STEP_KEY,
        title="Measure what can be freed",
        explanation="If live objects fill the database, "
        "this shows what to delete before any member is blocked.",
        action=LocalWork(_measure_gain(database_bytes)),
        gate=Gate(
            GateKind.CONFIRM,
            prompt="Measure first? The alarm stays raised in the meantime.",
            optional=True,
            facts=(("Reads", f"a snapshot of {format_size(database_bytes)}; no member is blocked"),),
            action="Measure",
        ),
        cancel_note="Nothing was changed.",
        estimate=max(MEASURE_TIMEOUT, database_bytes / ESTIMATED_BYTES_PER_SECOND),
        changes=(),
    )


@deferred
def add_gain_to_gate(context: StepContext, gate: Gate, minimum_gain: LabelledLines) -> Gate:
    """Return the gate with the gain that the step measured, or else with ``minimum_gain``."""
    measured = tuple((label, text) for label, text in context.get_fact(MEASURE_STEP_KEY, "gain") or ())
    prompt = f"This will not free enough space. {gate.prompt}" if is_gain_too_small(measured) else gate.prompt
    return replace(gate, prompt=prompt, facts=(*(measured or minimum_gain), *gate.facts))


@deferred_work
def _measure_gain(context: StepContext, report: Reporter, database_bytes: int) -> CheckResult:
    """Measure how much space the repair will free, and record it as the fact "gain"."""
    meters: dict[str, ProgressMeter] = {}

    def record_progress(label: str, done: int, total: int) -> None:
        if label not in meters:
            meters[label] = ProgressMeter(label, database_bytes, report.report_progress)
        done_bytes = database_bytes * done // max(total, 1)
        meters[label].update(min(database_bytes, done_bytes))

    try:
        space = context.measure_space(record_progress, report.cancelled.is_set)
    except Cancelled:
        raise
    except EtcdTuiError as error:  # the repair does not depend on it
        return pass_with_warnings("", Advice("Not measured:", str(error)))
    gain_rows = _format_gain_rows(space, assess_cluster(context.view()).health.members)
    _, gain_text = gain_rows[0]
    return CheckResult(True, f"{GAIN_LABEL}: {gain_text}.", {"gain": [list(row) for row in gain_rows]})


def _format_gain_rows(space: SpaceUsage, members: Sequence[MemberHealth]) -> LabelledLines:
    """Return a row with the reclaimable space, then what to delete or else what is largest."""
    facts = [(GAIN_LABEL, describe_reclaimable_space(space, find_lowest_quota(members)))]
    if deletions := advise_deletions(space, members):
        first, *others = deletions
        facts.append((TOO_LARGE_LABEL, first.description))
        if first.command:
            facts.append(("By hand", first.command))
        if others:
            other_names = join_with_and([sanitize(deletion.group.name) for deletion in others])
            facts.append(("Also", Advice(f"{other_names}: see", format_key(ReadKey.SPACE))))
    elif space.groups:
        largest = max(space.groups, key=lambda group: group.live + group.history)
        sizes = f"{format_size(largest.live)} live, {format_size(largest.history)} of history"
        facts.append((LARGEST_LABEL, f"{sanitize(largest.name)}: {sizes}"))
    return tuple(facts)
