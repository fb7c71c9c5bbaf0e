"""What an undo says before it stops anything: what is lost, how long the API is down, and the result."""

from dataclasses import dataclass, replace

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.planning.outage import OUTAGE_LABEL, Outage, describe_outage
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    WARNING_FACT,
    Gate,
    GateFactory,
    LabelledLines,
    StepContext,
    keep_ages_current,
)
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import get_backup
from etcdtui.procedures.restore.decision import QUORUM_ACCEPTED, OldFile, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.outage import describe_outage_start
from etcdtui.procedures.restore.steps.collect_old_data import SOURCE_FACT
from etcdtui.procedures.restore.steps.database_copies import is_verified_in_place
from etcdtui.procedures.restore.steps.script_changes import estimate_script_seconds
from etcdtui.procedures.restore.steps.stop_hosts import estimate_stop_seconds, format_affected_hosts
from etcdtui.procedures.restore.transfers import (
    describe_unmeasured_transfer,
    estimate_delivery_seconds,
    estimate_verification_seconds,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration, format_number, join_with_and, sanitize

USUAL_START_SECONDS = 240.0  # for etcd, and then for the API


@dataclass(frozen=True, slots=True)
class UndoOutlook:
    """What to expect of an undo. ``warning`` opens the plan, and follows the question."""

    lost: str
    outage: Outage
    result: str
    warning: str = ""

    @property
    def summary(self) -> LabelledLines:
        return ("Lost", self.lost), ("Result", self.result)


def describe_move_back(
    restore: RestoreTargets, hosts_without_data: tuple[str, ...], *, expects_quorum: bool
) -> UndoOutlook:
    lost, result = "nothing: the restored etcd never started", "the old members with their own data"
    if hosts_without_data:
        result += f"; there is none on {join_with_and(hosts_without_data)}"
    if expects_quorum:
        seconds = estimate_stop_seconds(restore) + USUAL_START_SECONDS
        return UndoOutlook(lost, Outage(seconds, describe_outage_start(restore)), result)
    state = "that may have no quorum" if restore.may_have_had_quorum else "without quorum"
    warning = f"This returns to a cluster {state}."
    if off_hosts := join_with_and([node.host for node in restore.powered_off_others]):
        warning += f" Its members include {off_hosts}, which the undo does not start."
    return UndoOutlook(lost, Outage(None, "until quorum is repaired"), result, warning)


def describe_undo_by_restore(decision: RestoreDecision, source: OldFile | None = None) -> UndoOutlook:
    """Describe the undo. ``source`` is the database that was verified, once that is known."""
    assert decision.old_data is not None
    seconds, unmeasured = estimate_stop_seconds(decision) + estimate_script_seconds(decision), ""
    if decision.was_down and source is None:  # the preparation is still to come
        seconds += estimate_verification_seconds(decision) + estimate_delivery_seconds(decision)
        unmeasured = describe_unmeasured_transfer(decision)
    source = source or decision.old_data.databases[0]
    origin = "the pre-restore backup on" if source.is_backup else "the old data of"
    warning = ""
    if not decision.old_data.had_quorum:
        warning = (
            "The old cluster was not known to have quorum. "
            "If damaged data made it fail, it can fail again in the same way."
        )
        if not source.is_backup:  # with quorum, etcd would have applied them before it stopped
            warning += " Its database lacks any writes that were still in its WAL."
    if unread := join_with_and(decision.old_data.unread_hosts):
        warning = f"{warning} The old data on {unread} cannot be read, and may be newer.".strip()
    if backup := decision.old_data.later_backup:
        warning = f"{warning} The old data lacks the later writes that the {backup} has.".strip()
    result = f"new members with {origin} {source.host}, revision {format_number(source.revision)}"
    if off_hosts := join_with_and([node.host for node in decision.powered_off_others]):
        result += f"; they have quorum without {off_hosts}, which must stay off"
    outage = Outage(seconds + USUAL_START_SECONDS, f"{describe_outage_start(decision)}{unmeasured}")
    return UndoOutlook(decision.lost, outage, result, warning)


def make_undo_gate(targets: RestoreTargets, outlook: UndoOutlook) -> Gate:
    question = (
        f"Stop {targets.cluster_label} on {format_affected_hosts(targets)}, "
        "and return to the data from before the restore?"
    )
    prompt = f"{question} {outlook.warning}".strip()
    return Gate(
        GateKind.PHRASE,
        f"put {targets.cluster_label} back",
        prompt,
        facts=(*outlook.summary, (OUTAGE_LABEL, describe_outage(outlook.outage))),
        action="Stop etcd",
    )


@deferred
def add_restore_age(
    context: StepContext, make_gate: GateFactory, started_at: float, owner: str, warning: str
) -> Gate:
    gate = make_gate(context)

    def build_gate() -> Gate:
        age = ("Restore", f"started {format_duration(context.now() - started_at)} ago by {sanitize(owner)}")
        return replace(gate, prompt=f"{gate.prompt} {warning}".strip(), facts=(*gate.facts, age))

    return keep_ages_current(build_gate)


@deferred
def make_current_undo_gate(context: StepContext, targets: RestoreTargets, outlook: UndoOutlook) -> Gate:
    """Return the gate with the cluster's state. It is asked again if a cluster that was down recovers."""
    gate, health = make_undo_gate(targets, outlook), assess_cluster(context.view()).health
    gate = replace(gate, facts=(*gate.facts, ("Now", health.summary)))
    if health.level is HealthLevel.NO_QUORUM:
        return gate
    return replace(gate, accepts={QUORUM_ACCEPTED: True})


@deferred
def make_undo_by_restore_gate(context: StepContext, decision: RestoreDecision) -> Gate:
    """Return the gate for the data that was verified, which may not be the planned one."""
    assert decision.old_data is not None
    source = decision.old_data.databases[context.get_fact(step_keys.VERIFY, SOURCE_FACT) or 0]
    outlook = describe_undo_by_restore(
        decision, replace(source, revision=get_backup(decision, context).revision)
    )
    unchecked = (
        "The entries of the old data were not checked." if is_verified_in_place(decision, source) else ""
    )
    warnings = (outlook.warning, unchecked, context.get_fact(step_keys.VERIFY, WARNING_FACT))
    return make_current_undo_gate(decision, replace(outlook, warning=" ".join(filter(None, warnings))))(
        context
    )
