"""Detects whether API clients have stale watches, by comparing revisions and testing a watch from before the
restore.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.revision_bump import in_revisions
from etcdtui.openshift import watches
from etcdtui.openshift.watches import WatchResult
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.steps.check_etcd import seen_before
from etcdtui.text import grouped

LEAP = 200  # more than the restored etcd can write by itself before it is checked
LISTEN = 3  # how long to wait for the API to respond
KEY: Final = "past"

RELIST = "clients relist automatically, or have missed nothing"


@dataclass(frozen=True, slots=True)
class StaleWatches:
    """The revisions that decide whether clients may keep stale objects after the restore.

    ``start_revision`` is the revision right after the restore, before any rollout. ``highest_revision`` is
    the highest one before the restore, or 0 if unknown. ``watch_message`` describes the result of the test
    watch, without a full stop.
    """

    began: int
    highest: int
    behind: bool
    raised: bool = False
    answer: WatchResult | None = None
    tried: str = ""

    @property
    def sentence(self) -> str:
        began = f"revision {grouped(self.began)}" if self.began else "an unknown revision"
        return f"etcd restarted at {began}, and clients had seen {grouped(self.highest)}"

    @property
    def because(self) -> str:
        """Why clients may hold stale watches, or why not."""
        if not self.behind:
            if self.raised and self.answer is WatchResult.GONE:
                return f"{self.tried}, so clients relist"
            return RELIST + (f"; {self.tried}" if self.answer is WatchResult.UNTRIED else "")
        if self.raised:
            return f"it was raised above that, but {self.tried}, so clients do not relist"
        if self.began > self.highest:
            why = "new writes may reuse old revisions"
        else:
            why = "it was not raised above that"
        if self.answer is WatchResult.GONE:
            return f"{why}; {self.tried}, which does not help clients that reconnected earlier"
        return f"{why}; {self.tried}" if self.tried else why


def past_of(decided: RestoreTargets, world: StepContext) -> StaleWatches:
    """Assess whether clients may have stale watches.

    This uses facts recorded by earlier steps, because rollouts eventually write past every old revision.
    """
    began, kept = (world.fact(key, "revision") or 0 for key in ("etcd", "safe"))
    highest = seen_before(decided, world)
    if isinstance(decided, RestoreDecision):
        given, whole = decided.backup.revision, False
    else:  # A survivor's data is complete if it is the newest.
        given = kept or decided.highest_revision
        whole = 0 < highest <= given and not decided.accept
    raised = began > highest and began - given >= LEAP
    recorded = world.fact(KEY, "answer")
    answer = WatchResult[recorded] if recorded else None
    sentence = world.sentence_of(KEY)
    tried = f"{sentence[:1].lower()}{sentence[1:].rstrip('.')}" if answer else ""
    heard = raised and not (answer is not None and answer.untold)
    return StaleWatches(began, highest, not (heard or whole), raised, answer, tried)


def lost_by_now(decided: RestoreDecision, world: StepContext) -> str:
    """Describe what is lost, including anything written between planning and stopping etcd."""
    return describe_loss(decided, seen_before(decided, world))


def describe_loss(decision: RestoreDecision, last_revision: int) -> str:
    """Describe the writes up to ``last_revision`` that are lost. The text gives no age, so it stays true."""
    since = f"everything written since {decision.backup.when}"
    if not decision.counted or last_revision <= decision.backup.revision:
        return since
    return f"{in_revisions(last_revision - decision.backup.revision)}: {since}"


def watch_step(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the step that tests a watch from before the restore, or no step without an API."""
    if not decided.api:
        return ()
    step = Step(
        key=KEY,
        title="Test a pre-restore watch",
        why="410 Gone makes clients relist. Silence leaves them with stale objects.",
        action=LocalWork(_listen(decided)),
        estimate=5.0,
        changes=(),
        added_later=True,
    )
    return (step,)


def _fact(answer: WatchResult) -> dict[str, str]:
    return {"answer": answer.name}


@deferred_work
def _listen(world: StepContext, report: Reporter, decided: RestoreTargets) -> CheckResult:
    highest = past_of(decided, world).highest
    if not highest:
        why = "no earlier revision is known"
        return CheckResult(
            True, f"A watch from before {WatchResult.UNTRIED}: {why}.", _fact(WatchResult.UNTRIED)
        )
    begin = f"A watch from revision {grouped(highest)}"
    try:
        events = world.objects().watch(watches.PATH, highest, LISTEN)
        result, words = watches.answer(events)
    except EtcdTuiError as exc:
        return CheckResult(True, f"{begin} {WatchResult.UNTRIED}: {exc.message}", _fact(WatchResult.UNTRIED))
    more = ""
    if result is WatchResult.SILENT:
        more = f" for {LISTEN} s"
    elif words:
        more = f" ({words})"
    return CheckResult(True, f"{begin} {result}{more}.", _fact(result))
