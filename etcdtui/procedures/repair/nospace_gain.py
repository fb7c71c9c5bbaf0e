"""What the repair of NOSPACE will gain, measured while it is planned."""

from __future__ import annotations

import time
from collections.abc import Callable

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.model.advice.defragmentation import database_of
from etcdtui.model.advice.space import advise_deletions, describe_gain, find_lowest_quota
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.procedure import Labelled
from etcdtui.procedures.space import Measurable
from etcdtui.text import clean, listed, size

START = 8.0  # seconds until a snapshot must be arriving
LONGEST = 30.0  # seconds for all of it: the cluster takes no writes meanwhile
GAIN, DELETE = "Gain", "Too large"


def predict_gain(
    cluster: Measurable, view: ClusterView, clock: Callable[[], float] = time.monotonic
) -> tuple[Labelled, str]:
    """The gain, followed by what to delete if that is too little; and why it was not measured, if so."""
    rows = judge(view).members
    began, share = clock(), 0.0

    def note(_: str, done: int, total: int) -> None:
        nonlocal share
        share = max(share, min(1.0, done / max(total, 1)))

    try:
        # A transfer that is too slow to end in time is given up early.
        space = cluster.measure_space(note, lambda: clock() - began > START + (LONGEST - START) * share)
    except EtcdTuiError as error:
        free = min((database.gain for row in rows if (database := database_of(row))), default=0)
        why = f"it takes more than {LONGEST:g} s." if isinstance(error, Cancelled) else error.message
        gain = f"at least {size(free)}; :space or etcdtui space measures it"
        return ((GAIN, gain),), f"The history was not measured: {why}"
    facts = [(GAIN, describe_gain(space, find_lowest_quota(rows)))]
    if deletions := advise_deletions(space, rows):
        first, *others = deletions
        facts.append((DELETE, first.sentence))
        facts += [("By hand", first.command)] if first.command else []
        if others:
            facts.append(("Also", f"{listed([clean(one.group.name) for one in others])}: see :space"))
    return tuple(facts), ""
