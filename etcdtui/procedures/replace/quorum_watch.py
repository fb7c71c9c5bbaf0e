"""Promotes the new member if the etcd operator is late in doing so, and names an announced outage.

A learner's pod is Ready without a vote, so the rollout goes on to restart the voters about a minute later.
The run may be at any step or question by then, which is why this is a watch.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from etcdtui.etcd.commands import make_member_promote_command
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import Step, StepContext, Watch, WatchReporter
from etcdtui.procedures.replace.checks import check_not_rejoined, check_same_cluster
from etcdtui.procedures.replace.decision import ReplaceDecision, Replacement
from etcdtui.procedures.replace.steps.rejoin_steps import list_new_members
from etcdtui.remote.etcdctl_client import EtcdctlClient
from etcdtui.text import sanitize

POLL_INTERVAL = 10.0
OPERATOR_SECONDS = 5.0  # it usually promotes a second after the learner answers
_OUTAGE = "outage"
_OUTAGE_NOTE = (
    "Quorum is lost. The plan has announced this: a voter's restart takes about 4 min, and a reboot 10. "
    "Change nothing, and diagnose the members only if it lasts longer."
)


def make_quorum_watch(replacement: Replacement, steps: Sequence[Step]) -> Watch | None:
    first = replacement.members[0]
    if not first.platform.operator:
        return None
    power_off_keys = tuple(step.key for step in steps if Effect.POWERS_OFF_HOST in step.effects)
    watch = _QuorumWatch(first, power_off_keys, expects_outage=replacement.outage is not None)
    return Watch(("quorum",), lambda _: replace(watch).poll, _describe, _list_changes, lambda _: ())


def _find_ready_learner(decision: ReplaceDecision, view: ClusterView) -> Member | None:
    """Only beside an even number of voters is one more vote a pure gain, because quorum needs no more."""
    assessment = assess_cluster(view)
    quorum = assessment.health.quorum
    if quorum.voters % 2 or not quorum.has_majority or not decision.needs_successor:
        return None
    leaving_ids = {node.member_id for node in assessment.nodes if node.is_being_deleted}
    learners = (
        row.member for row in list_new_members(decision, view) if row.member.learner and row.is_current
    )
    return next((member for member in learners if member.id not in leaving_ids), None)


@dataclass(slots=True)
class _QuorumWatch:
    decision: ReplaceDecision
    power_off_keys: tuple[str, ...]
    expects_outage: bool
    learner: Member | None = None  # the last one that was ready; the operator has had its time for it

    def poll(self, context: StepContext, report: WatchReporter) -> float:
        if not context.get_step_history("state").is_settled:
            return POLL_INTERVAL
        is_removed = not self.decision.has_member or context.get_step_history("remove").is_settled
        if self.expects_outage and is_removed:  # an earlier loss of quorum is a new fault
            is_down = assess_cluster(context.view()).health.level is HealthLevel.NO_QUORUM
            report.record(_OUTAGE, {"is_down": is_down})
        learner = _find_ready_learner(self.decision, context.view())
        if learner is None or self._has_old_host_rejoined(context):
            return POLL_INTERVAL
        previous, self.learner = self.learner, learner
        if self.learner != previous or not check_same_cluster(self.decision)(context).allowed:
            return OPERATOR_SECONDS
        host, access = context.find_etcdctl(self.learner.name)
        runner, label = report.guard_runner(host, context.runner(host)), self.learner.label
        report.record(self.learner.hex_id, {"name": label, "is_promoted": False})
        EtcdctlClient(runner, access).run(
            f"promote {label}", make_member_promote_command(access, self.learner.id)
        )
        report.record(self.learner.hex_id, {"name": label, "is_promoted": True})
        return POLL_INTERVAL

    def _has_old_host_rejoined(self, context: StepContext) -> bool:
        """Its member is no successor. The operator leaves it a learner because its Machine is gone."""
        is_given_up = all(context.get_step_history(key).is_settled for key in self.power_off_keys)
        return not is_given_up and not check_not_rejoined(self.decision, context.view()).allowed


def _list_changes(history: RunHistory) -> Iterator[StepChange]:
    for facts in (facts for subject, facts in history.watched.items() if subject != _OUTAGE):
        name = sanitize(str(facts.get("name")))
        yield StepChange(f"{name} is a voting member", is_certain=bool(facts.get("is_promoted")))


def _describe(history: RunHistory) -> str:
    if history.watched.get(_OUTAGE, {}).get("is_down"):
        return _OUTAGE_NOTE
    names = (
        sanitize(str(facts.get("name"))) for facts in history.watched.values() if facts.get("is_promoted")
    )
    return " ".join(f"etcdtui has promoted {name}, because the etcd operator was late." for name in names)
