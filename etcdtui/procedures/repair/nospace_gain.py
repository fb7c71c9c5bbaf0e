"""Predicts how much space the NOSPACE repair will free.

It is measured during planning or, if that takes too long, by a step of the run.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.local_files import Meter
from etcdtui.model.advice.defragmentation import database_of
from etcdtui.model.advice.space import advise_deletions, describe_gain, find_lowest_quota
from etcdtui.model.cluster.health import MemberHealth, judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.hints import ReadKey
from etcdtui.model.space import Space
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import (
    Gate,
    Labelled,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with,
)
from etcdtui.procedures.space import Measurable
from etcdtui.procedures.states import GateKind
from etcdtui.text import clean, listed, size

START = 8.0  # seconds for the snapshot to start arriving
LONGEST = 30.0  # seconds in total; short, because the cluster is rejecting writes meanwhile
RATE = 30 << 20
GAIN, DELETE = "Gain", "Too large"
MEASURE = "measure"


@dataclass(frozen=True, slots=True)
class Prediction:
    """The space that the repair is expected to free.

    If it is too little, ``gain`` also has rows on what to delete. ``error`` says why it was not measured.
    ``postponed`` means that measuring only ran out of time.
    """

    gain: Labelled
    trouble: str = ""
    postponed: bool = False


def predict_gain(
    cluster: Measurable, view: ClusterView, clock: Callable[[], float] = time.monotonic
) -> Prediction:
    rows = judge(view).members
    began = clock()
    share = 0.0

    def note(_: str, done: int, total: int) -> None:
        nonlocal share
        share = max(share, min(1.0, done / max(total, 1)))

    try:
        # Give up early on a transfer that is too slow to finish in time.
        space = cluster.measure_space(note, lambda: clock() - began > START + (LONGEST - START) * share)
    except EtcdTuiError as error:
        free = min((database.gain for row in rows if (database := database_of(row))), default=0)
        if isinstance(error, Cancelled):
            return Prediction(((GAIN, f"at least {size(free)}; not measured yet"),), postponed=True)
        gain = f"at least {size(free)}; {ReadKey.SPACE} measures it"
        return Prediction(((GAIN, gain),), f"The history was not measured: {error.message}")
    return Prediction(_describe(space, rows))


def build_measuring(file: int) -> Step:
    """Return the step that measures a database which is too large to measure during planning."""
    return Step(
        key=MEASURE,
        title="Measure what can be freed",
        why="If live objects fill the database, this shows what to delete before any member is blocked.",
        action=LocalWork(_measure(file)),
        gate=Gate(
            GateKind.CONFIRM,
            prompt="Measure first? The alarm stays raised in the meantime.",
            optional=True,
            facts=(("Reads", f"a snapshot of {size(file)}; no member is blocked"),),
            action="Measure",
        ),
        cancel="Nothing was changed.",
        estimate=max(LONGEST, file / RATE),
        changes=(),
    )


@deferred
def add_gain(world: StepContext, gate: Gate, least: Labelled) -> Gate:
    """Return the gate with the gain that the step measured, or else with ``minimum_gain``."""
    measured = tuple((label, words) for label, words in world.fact(MEASURE, "gain") or ())
    prompt = f"This will not free enough space. {gate.prompt}" if len(measured) > 1 else gate.prompt
    return replace(gate, prompt=prompt, facts=(*(measured or least), *gate.facts))


@deferred_work
def _measure(world: StepContext, report: Reporter, file: int) -> CheckResult:
    meters: dict[str, Meter] = {}

    def note(what: str, done: int, total: int) -> None:
        meter = meters.get(what) or meters.setdefault(what, Meter(what, file, report.moved))
        meter.at(min(file, file * done // max(total, 1)))

    try:
        space = world.measure_space(note, report.cancelled.is_set)
    except Cancelled:
        raise
    except EtcdTuiError as error:  # the repair does not depend on it
        return pass_with("", f"Not measured: {error}")
    gain = _describe(space, judge(world.view()).members)
    return CheckResult(True, f"{GAIN}: {gain[0][1]}.", {"gain": [list(line) for line in gain]})


def _describe(space: Space, rows: Sequence[MemberHealth]) -> Labelled:
    facts = [(GAIN, describe_gain(space, find_lowest_quota(rows)))]
    if deletions := advise_deletions(space, rows):
        first, *others = deletions
        facts.append((DELETE, first.sentence))
        if first.command:
            facts.append(("By hand", first.command))
        if others:
            facts.append(
                ("Also", f"{listed([clean(one.group.name) for one in others])}: see {ReadKey.SPACE}")
            )
    return tuple(facts)
