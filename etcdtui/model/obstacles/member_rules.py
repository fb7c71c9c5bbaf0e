"""Rules about the state of each member."""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import ReadKey, cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES, MemberHealth, MemberState
from etcdtui.model.cluster.storage.disk_forecast import forecast_disk_space
from etcdtui.model.cluster.unread_sources import find_unread_containers
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.diagnosis.causes import Cause, OnRestart, Trait, has_trait
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.exit_rules import measure_probation
from etcdtui.model.diagnosis.member_rules import diagnose_all_members
from etcdtui.model.diagnosis.slowness.next_leader import list_unreachable_followers
from etcdtui.model.obstacles.obstacle import Acceptance, Obstacle, ObstacleKind
from etcdtui.model.obstacles.postponement_rules import is_renewal_urgent
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.obstacles.votes import describe_states, find_imminent_failure
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.text import format_duration, format_number, join_with_and


def require_known_members(situation: Situation) -> Iterator[Obstacle]:
    rows = situation.health.members
    if not rows or not all(row.member.listed for row in rows):
        yield Obstacle.from_missing_data(
            "the member list is still unknown", advise_on_connection(situation.view)
        )


def require_current_member_list(situation: Situation) -> Iterator[Obstacle]:
    member_list = situation.view.members
    if member_list.read_at and member_list.get_if_fresh(situation.now, ETCDCTL_MAX_AGE_SECONDS) is None:
        age = format_duration(member_list.age(situation.now))
        yield Obstacle.from_missing_data(
            f"the member list is {age} old", advise_on_connection(situation.view)
        )
    elif not member_list.read_at:
        yield Obstacle.from_missing_data(
            "the member list is still unknown", advise_on_connection(situation.view)
        )
    else:
        yield from require_known_members(situation)


def require_voting_peers(situation: Situation) -> Iterator[Obstacle]:
    return _report_states(situation, (row for row in situation.peers if not row.is_voting))


def require_voting_members(situation: Situation) -> Iterator[Obstacle]:
    return _report_states(situation, (row for row in situation.voters if not row.is_voting))


def require_healthy_peers(situation: Situation) -> Iterator[Obstacle]:
    return _report_states(situation, (row for row in situation.peers if not _is_healthy_now(row)))


def require_healthy_target(situation: Situation) -> Iterator[Obstacle]:
    row = situation.target
    return _report_states(situation, [row] if row and not _is_healthy_now(row) else [])


def require_running_target(situation: Situation) -> Iterator[Obstacle]:
    """Any other fault of the target only warns, because taking it down may be the cure."""
    row, code = situation.target, Refusal.MEMBER_UNHEALTHY
    if row is None or row.state in (MemberState.HEALTHY, MemberState.LEARNER):
        return
    state = describe_states([row])
    if row.state in (MemberState.DOWN, MemberState.UNRESPONSIVE, MemberState.UNSTARTED):
        yield Obstacle(code, state, member_ids=(row.member.id,))
    elif row.state is MemberState.UNKNOWN:
        yield Obstacle(code, state, advise_on_connection(situation.view), kind=ObstacleKind.UNKNOWN)
    elif row.state is MemberState.FOREIGN:
        yield Obstacle(code, state, cite_hint("Deal with that first", situation.diagnosis_hint))
    else:
        yield Obstacle.from_warning(code, f"{state} already")


def warn_of_slow_peers(situation: Situation) -> Iterator[Obstacle]:
    for row in situation.peers:
        if row.state is MemberState.SLOW:
            reason = f"{row.member.label} is slow and will get more load while {situation.label} is down"
            yield Obstacle.from_warning(Refusal.MEMBER_UNHEALTHY, reason)


def require_lasting_peers(situation: Situation) -> Iterator[Obstacle]:
    """Quorum will depend on these members for as long as a repair takes, and their hosts get more pods."""
    view = situation.view
    for row in situation.peers:
        if not row.is_voting or find_imminent_failure(view, row):
            continue  # other rules refuse
        for report in diagnose_all_members(view).get(row.member.id, ()):
            if report is None or not has_trait(report.cause, Trait.EARLY_WARNING):
                continue
            is_expiring = has_trait(report.cause, Trait.CERTIFICATE) and is_renewal_urgent(row.host, view.now)
            if is_expiring or (report.cause is Cause.DISK_ALMOST_FULL and not _has_spare_space(view, row)):
                hint = cite_hint("Deal with that first", situation.diagnosis_hint)
                yield Obstacle(Refusal.MEMBER_UNHEALTHY, report.summary, hint, (row.member.id,))
            else:
                hint = cite_hint("If you can wait, diagnose it first", situation.diagnosis_hint)
                yield Obstacle.from_warning(Refusal.MEMBER_UNHEALTHY, report.summary, hint)


def _has_spare_space(view: ClusterView, row: MemberHealth) -> bool:
    probe = view.probes.get(row.member.id)
    disk = probe.own_host.disk if probe and probe.own_host else None
    forecast = forecast_disk_space(view, row.host, disk) if row.host else None
    return forecast is not None and forecast.outlasts_downtime


def require_health_apart_from_nospace(situation: Situation) -> Iterator[Obstacle]:
    """A detached member is left out, because its own cure may need writes."""
    attached = (row for row in situation.voters if not row.is_detached)
    unhealthy = (row for row in attached if not (_is_healthy_now(row) or row.has_only_nospace_alarm))
    return _report_states(situation, unhealthy)


def require_spare_vote_beside_detached(situation: Situation) -> Iterator[Obstacle]:
    """A member that is being defragmented fails its health probes, so the kubelet may restart it."""
    if situation.health.has_space_again:
        return  # none is defragmented
    detached = [row for row in situation.voters if row.is_detached]
    if detached and 2 * (len(situation.voters) - len(detached) - 1) <= len(situation.voters):
        manual = situation.view.hints.format_help_command("maintenance")
        yield Obstacle(
            Refusal.QUORUM_AT_RISK,
            f"{describe_states(detached)}, so quorum needs every other member",
            Advice("Bring a member back first. If that is impossible, free space manually:", manual),
            tuple(row.member.id for row in detached),
        )


def require_no_defragmentation(situation: Situation) -> Iterator[Obstacle]:
    """Such a member looks detached, but is about to return."""
    for row in situation.voters:
        reports = diagnose_all_members(situation.view).get(row.member.id, ()) if row.is_detached else ()
        if any(report and report.cause is Cause.DEFRAGMENTING for report in reports):
            reason = f"{row.member.label} is being defragmented"
            yield Obstacle(Refusal.BUSY, reason, "Wait until it responds.", (row.member.id,))
        elif row.state is MemberState.UNRESPONSIVE and reports[0] and reports[0].cause is Cause.SLOW_DISK:
            reason = f"{row.member.label} is waiting for its disk, as in a slow defragmentation"
            yield Obstacle(Refusal.BUSY, reason, "Wait until it responds, or power it off.", (row.member.id,))
        elif row.state is MemberState.UNRESPONSIVE and (
            reports[0] is None or reports[0].cause is Cause.UNKNOWN
        ):
            reason = f"it is unknown why {row.member.label} is not responding"
            hint = cite_hint("Diagnose it", situation.diagnosis_hint)
            yield Obstacle(Refusal.STALE_DATA, reason, hint, (row.member.id,), ObstacleKind.WARNING)


def warn_of_unhealthy_voters(situation: Situation) -> Iterator[Obstacle]:
    """Such a member votes, but has an alarm or other data."""
    unhealthy = (row for row in situation.voters if row.is_voting and not row.is_healthy)
    for obstacle in _report_states(situation, unhealthy):
        yield replace(obstacle, kind=ObstacleKind.WARNING)


def _is_healthy_now(row: MemberHealth) -> bool:
    return row.is_healthy and row.is_current


def _report_states(situation: Situation, rows: Iterable[MemberHealth]) -> Iterator[Obstacle]:
    """Yield an obstacle for each member. Those that are known to have failed come first."""
    diagnose = situation.diagnosis_hint
    restarting_name = situation.view.platform.seen_etcd_operator.installing_node
    for row in sorted(rows, key=lambda row: row.state is MemberState.UNKNOWN):
        ids, state = (row.member.id,), describe_states([row])
        if row.state is MemberState.UNKNOWN or row.is_healthy:
            yield Obstacle.from_missing_data(
                f"the state of {row.member.label} is unknown", advise_on_connection(situation.view), ids
            )
        elif restarting_name and row.member.name == restarting_name and not row.is_voting:
            hint = Advice(
                "A rollout is restarting it.", cite_hint("Wait a few minutes, or diagnose it", diagnose)
            )
            yield Obstacle(Refusal.ROLLOUT_RUNNING, state, hint, ids)
        else:
            yield Obstacle(Refusal.MEMBER_UNHEALTHY, state, cite_hint("Deal with that first", diagnose), ids)


def require_no_learner(situation: Situation) -> Iterator[Obstacle]:
    hint = Advice("Wait until it votes.", cite_hint("If it does not, diagnose it", situation.diagnosis_hint))
    for row in situation.other_learners:
        yield Obstacle(
            Refusal.BUSY, f"{row.member.label} is still joining as a learner", hint, (row.member.id,)
        )


def require_no_attached_learner(situation: Situation) -> Iterator[Obstacle]:
    """A learner cannot be defragmented, so its database would raise the NOSPACE alarm again."""
    detached_ids = {row.member.id for row in situation.other_learners if row.is_detached}
    return (
        obstacle for obstacle in require_no_learner(situation) if detached_ids.isdisjoint(obstacle.member_ids)
    )


def require_peers_caught_up(situation: Situation) -> Iterator[Obstacle]:
    return _report_lag(situation.peers)


def require_target_caught_up(situation: Situation) -> Iterator[Obstacle]:
    return _report_lag([situation.target] if situation.target else [])


def _report_lag(rows: Iterable[MemberHealth]) -> Iterator[Obstacle]:
    """A lag ends by itself, so no member's next step has to come first."""
    for row in rows:
        if not row.is_current or not (row.is_healthy or row.has_only_nospace_alarm):
            continue
        if row.lag is None:
            yield Obstacle.from_missing_data(f"the lag of {row.member.label} is unknown", "Try again.")
        elif row.lag > MAX_LAG_ENTRIES:
            reason = f"{row.member.label} is {format_number(row.lag)} entries behind the leader"
            yield Obstacle(Refusal.MEMBER_UNHEALTHY, reason, "Wait until it has caught up.")


def require_dependable_peers(situation: Situation) -> Iterator[Obstacle]:
    return _report_doubtful_votes(situation, situation.peers)


def require_undoubted_target(situation: Situation) -> Iterator[Obstacle]:
    """A reboot can erase the signs of its crashes, and a colleague's next yes would count on its vote."""
    obstacles = _report_doubtful_votes(situation, [situation.target] if situation.target else [])
    return (obstacle for obstacle in obstacles if obstacle.is_blocking)


def require_dependable_target(situation: Situation) -> Iterator[Obstacle]:
    return _report_imminent_failures(situation, [situation.target] if situation.target else [])


def require_restartable_peers(situation: Situation) -> Iterator[Obstacle]:
    """A rollout would stop for good at a member that cannot be restarted."""
    for row in situation.peers:
        for report in diagnose_all_members(situation.view).get(row.member.id, ()):
            if row.is_voting and report and report.cause.info.on_restart is OnRestart.STAYS_DOWN:
                reason = f"{row.member.label} cannot be restarted ({report.summary})"
                hint = cite_hint("Deal with that first", situation.diagnosis_hint)
                yield Obstacle(Refusal.MEMBER_UNHEALTHY, reason, hint, (row.member.id,))


def warn_of_unrestartable_peers(situation: Situation) -> Iterator[Obstacle]:
    return (replace(obstacle, kind=ObstacleKind.WARNING) for obstacle in require_restartable_peers(situation))


def accept_unrestartable_peers(situation: Situation) -> Iterator[Obstacle]:
    """The warning orders the next steps, and the phrase keeps a plan from just going on."""
    for row in situation.peers:
        for obstacle in require_restartable_peers(situation):
            if row.member.id in obstacle.member_ids:
                yield _make_risk(obstacle, row)


def _make_risk(obstacle: Obstacle, row: MemberHealth) -> Obstacle:
    name = row.member.label
    acceptance = Acceptance(f"Accept that {name} may fail", f"{name} may fail", name)
    return replace(obstacle, code=Refusal.QUORUM_AT_RISK, kind=ObstacleKind.RISK, acceptance=acceptance)


def accept_failing_peers(situation: Situation) -> Iterator[Obstacle]:
    """A cure must stay possible beside a member whose own fault cannot be cured first."""
    return _accept_imminent_failures(situation, situation.peers)


def accept_failing_target(situation: Situation) -> Iterator[Obstacle]:
    return _accept_imminent_failures(situation, [situation.target] if situation.target else [])


def _accept_imminent_failures(situation: Situation, rows: Iterable[MemberHealth]) -> Iterator[Obstacle]:
    for row in rows:
        for obstacle in _report_doubtful_votes(situation, [row]):
            yield obstacle if obstacle.kind is ObstacleKind.UNCHECKED else _make_risk(obstacle, row)


def _report_doubtful_votes(situation: Situation, rows: Iterable[MemberHealth]) -> Iterator[Obstacle]:
    """Also yield the members that have crashed recently. That ends by itself, so it waits for no step."""
    view = situation.view
    for row in rows:
        yield from _report_imminent_failures(situation, [row])
        probe = view.probes.get(row.member.id)
        if probe is None or not row.is_voting or find_imminent_failure(view, row):
            continue
        evidence = Evidence(view, situation.health, row, probe)
        if probation := measure_probation(evidence):
            uptime = evidence.container_uptime if evidence.is_container_running else None
            hint = Advice(
                f"Wait {format_duration(probation - (uptime or 0.0))} to see whether it stays up.",
                cite_hint("Its log may show why it ended", view.hints.format_key(ReadKey.LOGS)),
            )
            reason = f"{row.member.label} has crashed recently, and may do so again"
            yield Obstacle(Refusal.MEMBER_UNHEALTHY, reason, hint)


def _report_imminent_failures(situation: Situation, rows: Iterable[MemberHealth]) -> Iterator[Obstacle]:
    """Yield the members that are about to fail, and the hosts that could not be checked for that."""
    view = situation.view
    for row in rows:
        name, probe = row.member.label, view.probes.get(row.member.id)
        if failure := find_imminent_failure(view, row):
            reason = f"{name} may fail at any moment ({failure.headline})"
            hint = cite_hint("Deal with that first", situation.diagnosis_hint)
            yield Obstacle(Refusal.MEMBER_UNHEALTHY, reason, hint, (row.member.id,))
        elif row.is_voting and (
            probe is None or probe.own_host is None or find_unread_containers(view, row) is not None
        ):
            yield from _report_unread_host(view, row)


def _report_unread_host(view: ClusterView, row: MemberHealth) -> Iterator[Obstacle]:
    name, facts = row.member.label, view.observe_host(row.host) if row.host else None
    if isinstance(facts, Unknown):
        reason = f"it is unknown whether {name} is about to fail, because its host was not read"
        yield Obstacle(
            Refusal.STALE_DATA, reason, advise_on_connection(view), kind=ObstacleKind.UNCHECKED, source=facts
        )
    elif (containers := find_unread_containers(view, row)) is not None:
        reason = f"it is unknown whether {name} keeps being restarted, because its containers were not read"
        source = replace(containers, reason=UnknownReason.FAILED)  # no probe is on its way
        hint = cite_hint("Diagnose it", view.hints.format_diagnosis_hint("its row"))
        yield Obstacle(
            Refusal.STALE_DATA, reason, hint, kind=ObstacleKind.UNCHECKED, source=source, unprobed_name=name
        )


def require_follower_that_reaches_all(situation: Situation) -> Iterator[Obstacle]:
    row, name = situation.target, situation.node.name
    if row is None or row.role != "follower":
        yield Obstacle(Refusal.MEMBER_UNHEALTHY, f"{name} is not a follower now", "Choose another member.")
    elif peer_names := list_unreachable_followers(situation.view, row.member.id):
        reason = f"{name} could not reach {join_with_and(peer_names)} as their leader"
        yield Obstacle(Refusal.MEMBER_UNHEALTHY, reason, "Repair that link first.")
