"""Builds a view's members and endpoints from pasted output of etcdctl. What it does not show is unknown."""

import re
from collections.abc import Mapping
from dataclasses import replace
from itertools import count
from typing import Any

from etcdtui.etcd.etcdctl_output import EndpointHealth
from etcdtui.model.cluster.invariants.observations import MemberProgress
from etcdtui.model.cluster.measurements.latency import ReadTimes
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.membership.members import UNKNOWN_ID, EndpointStatus, Member, MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.pasted_output import PastedEndpoint, PastedOutput
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.must_gather.members import EtcdInfo, build_endpoint
from etcdtui.text import sanitize

_ALARM_ID_PATTERN = re.compile(r"memberID: ?(\S+) ?")
_UNMASKED_ID_PATTERN = re.compile("[0-9]{15,20}")
_NOT_SHOWN = SourceFailure(Fault.NOT_SAVED, "Its status is not in the output.")


def build_member_list(pasted: PastedOutput, saved: MemberList | None) -> MemberList:
    """``saved`` is the list of the other files, which may name a member or have further ones."""
    others = (
        {member.client_urls[0]: member for member in saved.members if member.client_urls} if saved else {}
    )
    members = []
    for endpoint in pasted.members:
        other = next((others.pop(url) for url in endpoint.urls if url in others), None)
        members.append(_convert_member(endpoint, other))
    if not pasted.is_member_list_known:
        # Placeholders must not collide with those of the pasted members.
        used_ids = {member.id for member in members}
        free_ids = (number for number in count(1) if number not in used_ids)
        members += [replace(member, id=next(free_ids)) for member in others.values() if not member.listed]
        return MemberList(0, tuple(members))
    return MemberList((saved and saved.cluster_id) or UNKNOWN_ID, tuple(members))


def _convert_member(endpoint: PastedEndpoint, other: Member | None) -> Member:
    is_learner, urls = bool(endpoint.is_learner), tuple(sanitize(url, 300) for url in endpoint.urls)
    if endpoint.is_started is False:
        return Member(endpoint.member_id, "", urls, learner=is_learner)
    name = sanitize(endpoint.name or (other.name if other else ""), 253)
    if not name and not urls:
        name = endpoint.label
    is_listed = bool(name and endpoint.is_listed and endpoint.hex_id)
    return Member(endpoint.member_id, name, other.peer_urls if other else (), urls, is_learner, is_listed)


def build_pasted_endpoint(
    member: Member,
    pasted: PastedOutput,
    answers: EtcdInfo,
    platform: PlatformFacts,
    pod: Mapping[str, Any],
    now: float,
) -> EndpointView:
    """``answers`` are those in JSON, which say more than a table. ``pod`` is empty if it was not saved."""
    shown, url = pasted.find_member(member.id), member.client_urls[0]
    if shown is None:
        return build_endpoint(member, EtcdInfo(), platform, pod, now)
    status = None
    if shown.status_failure == "":
        whole = (x for _, x in answers.statuses if answers.members and x.member_id == member.id)
        status = next(whole, None) or _convert_status(shown, pasted)
    failure = shown.status_failure or shown.health_failure or ""
    checks = []
    if failure or shown.has_passed:
        checks.append(EndpointHealth(url, not failure, shown.took, sanitize(failure)))
    statuses = [(url, status)] if status else []
    info = EtcdInfo(None, statuses, checks, answers.alarms, were_all_queried=False)
    endpoint = build_endpoint(member, info, platform, pod, now)
    if status is not None:
        return endpoint if status.revision else replace(endpoint, progress=MemberProgress())
    if shown.has_passed:
        reads = Reading(ReadTimes(shown.took or 0.0, serializable=None), now)
        return replace(endpoint, status=Reading(problem=_NOT_SHOWN), reads=reads)
    if failure and endpoint.status.problem and endpoint.status.problem.fault is Fault.SILENT:
        command = "endpoint status" if shown.status_failure else "endpoint health"
        message = sanitize(f"{command}: {', '.join(filter(None, (shown.dial_error, failure)))}.")
        reading = replace(endpoint.status, problem=SourceFailure(_classify_failure(shown, pasted), message))
        return replace(endpoint, status=reading, reads=replace(endpoint.reads, problem=reading.problem))
    return endpoint


def _classify_failure(shown: PastedEndpoint, pasted: PastedOutput) -> Fault:
    if shown.is_leaderless:
        return Fault.NO_LEADER
    is_refused = shown.dial_error == "connection refused" and pasted.is_own_address(shown)
    return Fault.REFUSED if is_refused else Fault.SILENT


def _convert_status(shown: PastedEndpoint, pasted: PastedOutput) -> EndpointStatus:
    """A number that the row does not have is 0."""
    # A term has only one leader.
    leaders = [x for x in pasted.members if x.is_leader and x.raft_term == shown.raft_term]
    leader_id = leaders[0].member_id if leaders and shown.errors is not None else UNKNOWN_ID
    if shown.is_leader or shown.is_leaderless:
        leader_id = 0 if shown.is_leaderless else shown.member_id
    # The last number of a cut row may lack digits, and the cluster keeps writing between two commands.
    is_comparable = shown.errors is not None and all(
        other.status_number == shown.status_number for other in pasted.members if other.is_leader
    )
    errors = _ALARM_ID_PATTERN.sub(lambda match: _keep_alarm_id(match, pasted), shown.errors or "")
    return EndpointStatus(
        cluster_id=0,
        member_id=shown.member_id,
        version=shown.version or "",
        db_size=shown.db_size or 0,
        db_in_use=shown.db_in_use or 0,
        leader_id=leader_id,
        raft_term=shown.raft_term or 0,
        raft_index=shown.raft_index or 0,
        raft_applied=(shown.raft_applied or 0) if is_comparable else 0,
        revision=0,
        learner=bool(shown.is_learner),
        errors=tuple(filter(None, (error.strip() for error in errors.split(",")))),
        quota=shown.quota,
    )


def _keep_alarm_id(match: re.Match[str], pasted: PastedOutput) -> str:
    """An ID that no member has means a removed member, unless it is masked or the list is not whole."""
    is_shown = any(str(member.member_id) == match[1] for member in pasted.members if member.hex_id)
    is_removed = pasted.is_member_list_known and _UNMASKED_ID_PATTERN.fullmatch(match[1])
    return f"memberID:{match[1]} " if is_shown or is_removed else ""
