"""Writes what the members have answered in the form of ``etcdctl -w json``, as a must-gather has it. No I/O.

It comes from the view, because etcdctl lists neither members nor alarms without quorum.
"""

import re
from collections.abc import Iterable
from typing import Any

from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.gather.collection import Collection, Gap

_ALARM_NUMBERS = {"NOSPACE": 1, "CORRUPT": 2}
_ALARM_PATTERN = re.compile(r"(?:memberID:(\d{1,20}) +)?alarm:(NOSPACE|CORRUPT)")


def collect_etcd_info(view: ClusterView) -> Collection:
    files: dict[str, Any] = {}
    gaps = []
    members = view.members.value
    listed = members.members if members else ()
    if members is None or members.is_provisional:
        gaps.append(Gap("the member list", "no member has answered"))
    else:
        files["member_list"] = _format_members(members)
    statuses = {
        endpoint.url: status
        for endpoint in view.endpoints
        if (status := endpoint.status.get_if_fresh(view.now, endpoint.max_age)) is not None
    }
    if statuses:
        files["endpoint_status"] = [
            {"Endpoint": url, "Status": _format_status(status)} for url, status in statuses.items()
        ]
        files["alarm_list"] = _format_alarms(statuses.values())
    for endpoint in view.endpoints:
        if endpoint.url not in statuses:
            problem = endpoint.status.problem
            name = next(
                (member.label for member in listed if endpoint.url in member.client_urls), endpoint.url
            )
            gaps.append(Gap("the etcd status", problem.message if problem else "no answer yet", name))
    if health := [entry for endpoint in view.endpoints if (entry := _format_health(endpoint, view.now))]:
        files["endpoint_health"] = health
    return Collection({f"etcd_info/{name}.json": content for name, content in files.items()}, tuple(gaps))


def _omit_empty(**fields: Any) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value}


def _format_members(members: MemberList) -> dict[str, Any]:
    return {
        "header": _omit_empty(cluster_id=members.cluster_id, member_id=members.reported_by),
        "members": [
            _omit_empty(
                ID=member.id,
                name=member.name,
                peerURLs=list(member.peer_urls),
                clientURLs=list(member.client_urls),
                isLearner=member.learner,
            )
            for member in members.members
            if member.listed
        ],
    }


def _format_status(status: EndpointStatus) -> dict[str, Any]:
    return _omit_empty(
        header=_omit_empty(
            cluster_id=status.cluster_id,
            member_id=status.member_id,
            revision=status.revision,
            raft_term=status.raft_term,
        ),
        version=status.version,
        dbSize=status.db_size,
        leader=status.leader_id,
        raftIndex=status.raft_index,
        raftTerm=status.raft_term,
        raftAppliedIndex=status.raft_applied,
        errors=list(status.errors),
        dbSizeInUse=status.db_in_use,
        isLearner=status.learner,
        dbSizeQuota=status.quota,
    )


def _format_alarms(statuses: Iterable[EndpointStatus]) -> dict[str, Any]:
    """Every member reports the alarms of all members among its errors."""
    errors = " ".join(error for status in statuses for error in status.errors)
    alarms = [
        _omit_empty(memberID=int(member_id or 0), alarm=_ALARM_NUMBERS[kind])
        for member_id, kind in sorted(set(_ALARM_PATTERN.findall(errors)))
    ]
    return _omit_empty(alarms=alarms)


def _format_health(endpoint: EndpointView, now: float) -> dict[str, Any] | None:
    """Like etcdctl, judge by a read that needs the quorum. Return None if none was tried."""
    problem = endpoint.status.problem or endpoint.reads.problem
    if problem is not None:
        if problem.fault is Fault.NOT_QUERIED or problem.caused_by_query_host:
            return None
        return {"endpoint": endpoint.url, "health": False, "took": "0s", "error": problem.message}
    reads = endpoint.reads.get_if_fresh(now, endpoint.max_age)
    if reads is None or reads.linearizable is None:
        return None
    return {"endpoint": endpoint.url, "health": True, "took": f"{reads.linearizable * 1000:.3f}ms"}
