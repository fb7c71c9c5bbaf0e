"""Detects whether API clients have stale watches, by comparing revisions and testing an old watch."""

from dataclasses import dataclass
from typing import Final

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.monitoring.api_servers import probe_watches
from etcdtui.openshift.watches import WatchResult
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import WARNING_FACT, LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import add_verified_facts, get_restored_revision
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.returning.record import has_old_cluster_run
from etcdtui.procedures.restore.revision_bump import MIN_REVISION_MARGIN
from etcdtui.procedures.restore.step_facts import get_safety_copy, get_started_etcd
from etcdtui.procedures.restore.steps.raise_revision import (
    UNREADABLE_HOSTS_FACT,
    get_highest_seen_revision,
    list_api_server_hosts,
)
from etcdtui.text import format_number, join_with_and

MIN_BUMP_REVISIONS = 200  # more than the restored etcd can write by itself before it is checked
WATCH_STEP_KEY: Final = "past"
ACCEPTED_LAST_REVISION: Final = "last_lost_revision"  # in ``Gate.accepts``

CLIENTS_UP_TO_DATE_NOTE = "clients relist automatically, or have missed nothing"


@dataclass(frozen=True, slots=True)
class StaleWatchRisk:
    """The revisions that decide whether clients may keep stale objects after the restore.

    ``start_revision`` is the first revision that the run saw after the restore. ``highest_revision`` is
    the highest one before the restore, or 0 if unknown. ``watch_message`` describes the result of the test
    watch, without a full stop.
    """

    start_revision: int
    highest_revision: int
    clients_may_be_stale: bool
    was_bumped: bool = False
    watch_result: WatchResult | None = None
    watch_message: str = ""
    unreadable_hosts: str = ""  # their revision may have been higher still
    has_old_cluster_run: bool = False

    @property
    def summary(self) -> str:
        start_text = "restarted at an unknown revision"
        if self.start_revision:
            start_text = f"was first seen again at revision {format_number(self.start_revision)}"
        return f"etcd {start_text}, and clients had seen {format_number(self.highest_revision)}"

    @property
    def explanation(self) -> str:
        """Why clients may hold stale watches, or why not."""
        if not self.clients_may_be_stale:
            if self.was_bumped and self.watch_result is WatchResult.GONE:
                return f"{self.watch_message}, so clients relist"
            if self.watch_result is WatchResult.UNTRIED:
                return f"{CLIENTS_UP_TO_DATE_NOTE}; {self.watch_message}"
            return CLIENTS_UP_TO_DATE_NOTE
        if self.has_old_cluster_run:
            return "the API may have served from the old cluster in between"
        if self.unreadable_hosts:
            return f"the revision on {self.unreadable_hosts} could not be read, and may have been higher"
        if self.was_bumped:
            return f"it was raised above that, but {self.watch_message}, so clients do not relist"
        if self.start_revision > self.highest_revision:
            reason = "new writes may reuse old revisions"
        else:
            reason = "it was not raised above that"
        if self.watch_result is WatchResult.GONE:
            return f"{reason}; {self.watch_message}, which does not help clients that reconnected earlier"
        return f"{reason}; {self.watch_message}" if self.watch_message else reason


def assess_stale_watches(decision: RestoreTargets, context: StepContext) -> StaleWatchRisk:
    """Assess whether clients may have stale watches.

    This uses facts recorded by earlier steps, because rollouts eventually write past every old revision.
    """
    start_revision = get_started_etcd(context).revision
    copied_revision = get_safety_copy(context).revision
    highest_revision = get_highest_seen_revision(decision, context)
    if decision.source.uses_snapshot:
        restored_revision = get_restored_revision(decision, context)
        nothing_lost = False
    else:  # A survivor's data is complete if it is the newest.
        restored_revision = copied_revision or decision.highest_revision
        nothing_lost = 0 < highest_revision <= restored_revision and not decision.accept
    was_bumped = (
        start_revision > highest_revision and start_revision - restored_revision >= MIN_BUMP_REVISIONS
    )
    if context.get_step_history(step_keys.RAISE_REVISION).has_started:
        # Writes alone may have passed the old revisions by the time a resumed run first sees etcd.
        was_bumped = start_revision >= highest_revision + MIN_REVISION_MARGIN
    recorded_result = context.get_fact(WATCH_STEP_KEY, "answer")
    watch_result = WatchResult[recorded_result] if recorded_result else None
    step_message = context.get_step_message(WATCH_STEP_KEY)
    watch_message = f"{step_message[:1].lower()}{step_message[1:].rstrip('.')}" if watch_result else ""
    missed_relist = watch_result is not None and watch_result.missed_relist
    clients_will_relist = was_bumped and not missed_relist
    unreadable_hosts = context.get_fact(step_keys.RAISE_REVISION, UNREADABLE_HOSTS_FACT) or ()
    has_old_run = has_old_cluster_run(decision, context)
    return StaleWatchRisk(
        start_revision=start_revision,
        highest_revision=highest_revision,
        clients_may_be_stale=bool(unreadable_hosts)
        or has_old_run
        or not (clients_will_relist or nothing_lost),
        has_old_cluster_run=has_old_run,
        was_bumped=was_bumped,
        watch_result=watch_result,
        watch_message=watch_message,
        unreadable_hosts=join_with_and(unreadable_hosts),
    )


def describe_current_loss(decision: RestoreDecision, context: StepContext | RunHistory) -> str:
    """Describe what is lost, including anything written between planning and stopping etcd."""
    later_revisions = (get_safety_copy(context).revision, context.get_accepted(ACCEPTED_LAST_REVISION))
    return describe_loss(
        add_verified_facts(decision, context),
        max([decision.highest_revision, *filter(None, later_revisions)]),
    )


def describe_loss(decision: RestoreDecision, last_revision: int) -> str:
    """Describe the writes up to ``last_revision`` that are lost. The text gives no age, so it stays true."""
    period_text = f"everything written since {decision.backup.when}"
    if not decision.counted or last_revision <= decision.backup.revision:
        return period_text
    # Without quorum, a host that is off may have been ahead of the others.
    may_be_more = (decision.powered_off_others or decision.unread_hosts) and not decision.had_quorum
    bound = "at least " if may_be_more else ""
    return f"{bound}{format_revision_count(last_revision - decision.backup.revision)}: {period_text}"


def make_test_watch_step(decision: RestoreTargets) -> Step:
    return Step(
        key=WATCH_STEP_KEY,
        title="Test a pre-restore watch",
        explanation="Each API server must answer 410 Gone, which makes its clients list again.",
        action=LocalWork(_test_old_watch(decision)),
        estimate=5.0,
        changes=(),
    )


@deferred_work
def _test_old_watch(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    """Start a watch from the highest revision before the restore, and record the worst response."""
    highest_revision = get_highest_seen_revision(decision, context)
    if not highest_revision:
        message = f"A watch from before {WatchResult.UNTRIED}: no earlier revision is known."
        return CheckResult(True, message, {"answer": WatchResult.UNTRIED.name})
    servers = probe_watches(context, list_api_server_hosts(decision, context), highest_revision)
    results = [server.value or WatchResult.UNTRIED for server in servers]
    worst = max(results, key=lambda result: (result.missed_relist, result is WatchResult.UNTRIED))
    affected = [server for server, result in zip(servers, results, strict=True) if result is worst]
    names = join_with_and(["the load balancer" if server.is_sample else server.host for server in affected])
    ending = f": {affected[0].error}" if affected[0].error else "."
    message = f"A watch from revision {format_number(highest_revision)} {worst} on {names}{ending}"
    warning = {} if worst is WatchResult.GONE else {WARNING_FACT: message}
    return CheckResult(True, message, {"answer": worst.name, **warning})
