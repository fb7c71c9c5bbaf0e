"""Rules about a control plane that is not yet stable: a restore pod, or a rollout that is due or stuck."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.model.advice.unsettled import (
    describe_dead_target,
    describe_restore_pod,
    find_restore_pods,
    is_revision_due,
)
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity


def report_restore_pods(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    conditions = " This requires deleting any nodes that are gone and turning the quorum guard off."
    for node, kind in find_restore_pods(view).items():
        item = describe_restore_pod(node, kind)
        endangers_others = kind is RestorePod.QUORUM and health.quorum.voters > 1
        yield Finding(
            Code.RESTORE_POD,
            f"restore-pod-{node}",
            Severity.CRITICAL if endangers_others else Severity.WARNING,
            f"{item.state}.",
            f"The etcd operator will replace it in its next rollout.{conditions if health.nodes else ''}",
            item.step,
            node,
        )


def report_rollout(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return
    if item := describe_dead_target(view, facts):
        yield Finding(
            Code.ROLLOUT_STUCK,
            "rollout-stuck",
            Severity.WARNING,
            f"{item.state[:1].upper()}{item.state[1:]}.",
            "The etcd operator does not skip a node.",
            item.step,
            facts.installing,
            effect_of=("voters",),
        )
    elif not facts.nodes_behind and is_revision_due(view, facts.revision_voters):
        yield Finding(
            Code.ROLLOUT_DUE,
            "rollout-due",
            Severity.ADVICE,
            "An etcd rollout is still pending.",
            "The members have changed since the etcd operator's latest revision. "
            "Its next revision will restart them all.",
            "Wait until it has finished before you back up or reboot.",
            effect_of=("voters", "tolerance"),
        )


RULES: tuple[Rule, ...] = (report_restore_pods, report_rollout)
