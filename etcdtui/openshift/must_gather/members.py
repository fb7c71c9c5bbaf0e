"""Builds the members and their endpoints from etcdctl's saved answers, or else from the etcd pods."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from etcdtui.etcd.etcdctl_output import EndpointHealth
from etcdtui.etcd.json_fields import MemberAlarm
from etcdtui.model.cluster.invariants.observations import MemberProgress
from etcdtui.model.cluster.measurements.latency import ReadTimes
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.view import EndpointTransport, EndpointView
from etcdtui.model.membership.members import DiskMetrics, EndpointStatus, Member, MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.text import sanitize

_MAX_MEMBERS = 20
_NAME_VARIABLE_PATTERN = re.compile(r"(NODE_\w+)_ETCD_NAME")
# etcdctl looks for alarms only after its read has succeeded, and then calls every member unhealthy.
_ALARM_PREFIX = "Active Alarm"
_NOT_QUERIED = SourceFailure(Fault.NOT_QUERIED, "Its status was not saved.")


@dataclass(frozen=True, slots=True)
class EtcdInfo:
    """The answers in etcd_info/. One that is missing, empty or unreadable is empty here."""

    members: MemberList | None = None
    statuses: Sequence[tuple[str, EndpointStatus]] = ()  # each with its URL
    health: Sequence[EndpointHealth] = ()
    alarms: Sequence[MemberAlarm] = ()
    were_all_queried: bool = True  # A person may have asked only some members for their status.

    @property
    def alarm_kinds(self) -> tuple[str, ...]:
        """The active alarms according to the list of alarms and the health checks."""
        reports = [alarm.kind for alarm in self.alarms]
        reports += [entry.error for entry in self.health if entry.error.startswith(_ALARM_PREFIX)]
        return tuple(kind for kind in ("CORRUPT", "NOSPACE") if any(kind in report for report in reports))

    def find_answers(self, member: Member) -> tuple[EndpointStatus | None, EndpointHealth | None]:
        """Return the member's status and health check. Each is None if it is missing or may be another's."""
        url = member.client_urls[0]
        statuses = [status for endpoint, status in self.statuses if endpoint == url]
        checks = [entry for entry in self.health if entry.endpoint == url]
        if len({status.member_id for status in statuses}) < 2 and len(checks) < 2 and not self._has_one_url:
            return next(iter(statuses), None), next(iter(checks), None)
        # The addresses are masked. A status names its member, but the health checks can only be counted.
        own = next((status for status in statuses if member.listed and status.member_id == member.id), None)
        passed = [entry for entry in checks if _has_answered(entry)]
        failed = [entry for entry in checks if not _has_answered(entry)]
        if passed and failed:
            if not member.listed or len(passed) != sum(bool(status.leader_id) for status in statuses):
                return own, None
            checks = passed if own and own.leader_id else failed
        return own, max(checks, key=lambda entry: entry.took or 0.0, default=None)

    @property
    def _has_one_url(self) -> bool:
        members = self.members.members if self.members else ()
        urls = [member.client_urls[0] for member in members if member.client_urls]
        return len(urls) > 1 and len(set(urls)) == 1

    def describe_unmatched_failures(self, members: MemberList) -> list[str]:
        """Return a sentence for each failed health check that masked addresses leave without a member."""
        started = (member for member in members.members if member.client_urls)
        urls = {member.client_urls[0] for member in started if self.find_answers(member)[1] is None}
        return [
            f"A member failed its health check ({sanitize(entry.error, 100)}), "
            "but the masked addresses do not show which."
            for entry in self.health
            if entry.endpoint in urls and not _has_answered(entry)
        ]


def list_configured_members(pods: Sequence[Mapping[str, Any]]) -> MemberList | None:
    """Return a provisional list of the members that the newest etcd pod was configured with."""
    for pod in sorted(pods, key=lambda pod: text_at(pod, "metadata", "creationTimestamp"), reverse=True):
        variables = _read_etcd_environment(pod)
        members: list[Member] = []
        for variable, name in variables.items():
            match = _NAME_VARIABLE_PATTERN.fullmatch(variable)
            if match and (host := variables.get(f"{match[1]}_ETCD_URL_HOST")):
                url = f"https://{sanitize(host, 300)}:2379"
                members.append(Member(len(members) + 1, sanitize(name, 300), (), (url,), listed=False))
        if members:
            return MemberList(0, tuple(members[:_MAX_MEMBERS]))
    return None


def build_endpoint(
    member: Member, info: EtcdInfo, platform: PlatformFacts, pod: Mapping[str, Any], now: float
) -> EndpointView:
    """Return the endpoint of a member that has a client URL. ``pod`` is empty if it was not saved."""
    status, health = info.find_answers(member)
    endpoint = EndpointView(member.client_urls[0], member.id, transport=EndpointTransport.ETCDCTL)
    if status is None:
        problem = _explain_missing_status(member, info, health, platform)
        failure: Reading[Any] = Reading(None, None, problem, _find_failure_time(member, platform, now))
        return replace(endpoint, status=failure, reads=failure)
    alarms = (f"memberID:{alarm.member_id} alarm:{alarm.kind}" for alarm in info.alarms)
    status = status if status.alarms else replace(status, errors=(*status.errors, *alarms))
    quota = _read_etcd_environment(pod).get("ETCD_QUOTA_BACKEND_BYTES", "")
    if not status.quota and re.fullmatch("[0-9]{1,18}", quota):
        endpoint = replace(endpoint, metrics=Reading(DiskMetrics(quota=int(quota) or None), now))
    return replace(
        endpoint,
        status=Reading(status, now),
        reads=_convert_health(health, status, now),
        progress=MemberProgress().with_status(None, status, now),
    )


def _has_answered(health: EndpointHealth) -> bool:
    return health.healthy or health.error.startswith(_ALARM_PREFIX)


def _convert_health(health: EndpointHealth | None, status: EndpointStatus, now: float) -> Reading[ReadTimes]:
    if health is None:
        return Reading()
    if _has_answered(health):
        return Reading(ReadTimes(health.took or 0.0, serializable=None), now)
    fault = Fault.NO_QUORUM_READ if status.leader_id else Fault.NO_LEADER
    return Reading(
        None, None, SourceFailure(fault, f"endpoint health: {health.error or 'no reason given'}."), now
    )


def _explain_missing_status(
    member: Member, info: EtcdInfo, health: EndpointHealth | None, platform: PlatformFacts
) -> SourceFailure:
    """etcdctl leaves out a member that does not answer, and reports every failure as a timeout."""
    if health is not None and _has_answered(health):
        return _NOT_QUERIED
    pod = get_seen(platform.find_pod_on_node(member.name), None)
    node = get_seen(platform.find_node(member.name), None)
    if pod is not None and pod.etcd_error and pod.waiting and (node is None or node.ready):
        return SourceFailure(Fault.REFUSED, f"Its container was not running ({sanitize(pod.waiting, 60)}).")
    if health is not None or (info.statuses and member.listed and info.were_all_queried):
        return SourceFailure(Fault.SILENT, "It did not answer etcdctl.")
    return _NOT_QUERIED


def _find_failure_time(member: Member, platform: PlatformFacts, now: float) -> float:
    """Return since when the member's node or pod has not been Ready, or else ``now``."""
    pod = get_seen(platform.find_pod_on_node(member.name), None)
    node = get_seen(platform.find_node(member.name), None)
    if node is not None and not node.ready and node.ready_changed_at:
        return min(now, node.ready_changed_at)
    if pod is not None and pod.ready < pod.containers and pod.ready_changed_at:
        return min(now, pod.ready_changed_at)
    return now


def _read_etcd_environment(pod: Mapping[str, Any]) -> dict[str, str]:
    containers = (item for item in dicts_at(pod, "spec", "containers") if item.get("name") == "etcd")
    variables = (variable for container in containers for variable in dicts_at(container, "env"))
    return {text_at(variable, "name"): text_at(variable, "value") for variable in variables}
