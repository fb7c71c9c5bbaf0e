"""Rules about the hosts of a restore. A fault that shows only after the stop would prolong the outage.

A fault that keeps pods from stopping refuses the plan on any host. One with which no etcd runs refuses the
recovery host, and needs a phrase on the others. On a host without a member, only the runtime is checked.
"""

from collections.abc import Iterator

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.diagnosis.causes import OnRestore
from etcdtui.model.diagnosis.member_rules import list_host_faults
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.obstacles.obstacle import Acceptance, Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation


def require_controllable_pods(situation: Situation) -> Iterator[Obstacle]:
    for report in _select_faults(situation, OnRestore.HOLDS_PODS):
        reason = f"{report.summary}, so a restore could not stop and start its pods"
        yield Obstacle(Refusal.NO_HOST, reason, member_ids=(report.member_id,), diagnosis=report)


def require_startable_etcd(situation: Situation) -> Iterator[Obstacle]:
    for report in _select_faults(situation, OnRestore.FAILS_ANY_DATA):
        reason = f"{report.summary}, so the restored etcd would not run there"
        yield Obstacle(Refusal.NO_HOST, reason, member_ids=(report.member_id,), diagnosis=report)


def accept_doubtful_start(situation: Situation) -> Iterator[Obstacle]:
    """The old data may be the cause, so a refusal could rule out the only cure."""
    return _accept_faults(situation, "the restored etcd may fail there", OnRestore.MAY_FAIL_NEW_DATA)


def accept_failing_join(situation: Situation) -> Iterator[Obstacle]:
    """The cluster comes back without it, and some of its faults can be cured only then."""
    return _accept_faults(
        situation, "it may not join again", OnRestore.FAILS_ANY_DATA, OnRestore.MAY_FAIL_NEW_DATA
    )


def _accept_faults(situation: Situation, consequence: str, *answers: OnRestore) -> Iterator[Obstacle]:
    reports, name = _select_faults(situation, *answers), situation.node.name
    if reports:
        causes = tuple(report.cause.value for report in reports)
        yield Obstacle(
            Refusal.MEMBER_UNHEALTHY,
            f"{' and '.join(report.summary for report in reports)}, so {consequence}",
            member_ids=(reports[0].member_id,),
            kind=ObstacleKind.RISK,
            acceptance=Acceptance(f"Accept that {name} may fail", f"{name} may fail", name, causes),
            diagnosis=reports[0],
        )


def _select_faults(situation: Situation, *answers: OnRestore) -> list[DiagnosisReport]:
    reports = list_host_faults(situation.view, situation.target) if situation.target else ()
    return [report for report in reports if report.cause.info.on_restore in answers]
