"""The time for which a plan takes etcd and the API away. Pure."""

from dataclasses import dataclass

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.operators.needed_restarts import count_restarts_without_quorum
from etcdtui.model.cluster.operators.operator_presence import shows_etcd_operator
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.update_race import can_update_meet_rollout
from etcdtui.model.sources.unknown import Unknown

OUTAGE_LABEL = "Outage"
# For the restart of a voter that quorum needs. Its kubelet waits for the hanging API before it starts etcd.
RESTART_OUTAGE_SECONDS = 210.0
REBOOT_OUTAGE_SECONDS = 600.0  # for the update of such a voter's node


@dataclass(frozen=True, slots=True)
class Outage:
    """``seconds`` is the usual length of all interruptions together, or None if only the user can end them.

    ``when`` is a phrase for people that follows the length.
    """

    seconds: float | None
    when: str
    stops_etcd: bool = True


def describe_outage(outage: Outage | Unknown | None) -> str:
    if isinstance(outage, Unknown):
        return f"unknown without {outage.subject}"
    if outage is None:
        return "none expected"
    subject = "etcd and the API" if outage.stops_etcd else "the API"
    if outage.seconds is None:
        return f"{subject}, {outage.when}"
    seconds = outage.seconds
    length = f"{round(seconds / 60)} min" if seconds >= 60 else f"{max(10, round(seconds, -1)):.0f} s"
    return f"{subject}, for about {length} {outage.when}"


def estimate_rollout_outage(view: ClusterView, *, may_regain_quorum: bool) -> Outage | Unknown | None:
    """Return the outage from a rollout that has reached voters which quorum needs, whatever a plan does."""
    health = assess_cluster(view).health
    has_operator = view.last_platform.has_etcd_operator
    if has_operator is False or not (view.api_configured or shows_etcd_operator(view)):
        return None
    if health.level is HealthLevel.NO_QUORUM and may_regain_quorum:
        # Quorum returns without a vote to spare, and until then no API shows whether a rollout is open.
        seconds = health.quorum.needed * RESTART_OUTAGE_SECONDS
        return Outage(seconds, "more after quorum is back, if a rollout is open")
    if not health.quorum.has_majority or health.quorum.fault_tolerance:
        return None
    if isinstance(status := view.platform.etcd_operator, Unknown):
        return status
    count = count_restarts_without_quorum(view, health)
    return Outage(count * RESTART_OUTAGE_SECONDS, "in all, during the open rollout") if count else None


def estimate_race_outage(view: ClusterView, *, opens_rollout: bool = False) -> Outage | Unknown | None:
    can_meet = can_update_meet_rollout(view, opens_rollout=opens_rollout)
    if isinstance(can_meet, Unknown):
        return can_meet
    when = "if the update reboots a node during the rollout"
    return Outage(RESTART_OUTAGE_SECONDS, when) if can_meet else None
