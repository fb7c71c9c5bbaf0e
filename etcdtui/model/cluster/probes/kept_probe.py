"""Decides whether a new probe replaces the last one. A host that is too busy to answer refutes nothing."""

from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.probes.probe import HostInspection, MemberProbeResult
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import Fault

BUSY_HOST_SILENCE_SECONDS = 15.0  # an overloaded host misses some pings
MAX_KEPT_PROBE_SECONDS = 300.0  # after this, the missing answers are the more important fault


def is_host_alive(host: HostView, now: float) -> bool:
    """Return whether the host is responding, or did so a moment ago."""
    age = host.link.age(now)
    return host.link.problem is None or (age is not None and age < BUSY_HOST_SILENCE_SECONDS)


def choose_probe(
    view: ClusterView, member_id: int, old: MemberProbeResult | None, new: MemberProbeResult
) -> MemberProbeResult:
    """Return ``old`` if ``new`` has read less about a stopped member and contradicts nothing."""
    node = find_member_node(view, member_id)
    if old is None or old.own_host is None or view.now - old.started_at > MAX_KEPT_PROBE_SECONDS:
        return new
    if not (old.is_complete and node and node.host and is_host_alive(node.host, view.now)):
        return new
    if any(attempt.health for attempt in (*old.attempts, *new.attempts)):
        return new
    if new.own_host is None:
        is_late = new.own_host_problem is None or new.own_host_problem.fault is Fault.SILENT
        return old if is_late else new
    if _summarize_host(new.own_host) != _summarize_host(old.own_host):
        return new
    old_messages, new_messages = _list_messages(old.own_host), _list_messages(new.own_host)
    has_lost_log = new_messages < old_messages or (not new_messages and _are_containers_read(old.own_host))
    if has_lost_log and not _are_containers_read(new.own_host):
        return old
    lacks_evidence = new.host_evidence is None and old.host_evidence is not None
    return old if lacks_evidence and new_messages and new_messages == old_messages else new


def _summarize_host(host: HostInspection) -> tuple[object, ...]:
    return host.hostname, host.has_manifest, host.kubelet, host.runtime_error, host.data and host.data.present


def _are_containers_read(host: HostInspection) -> bool:
    return host.runtime_responded and all(run.state and run.last_lines for run in host.containers)


def _list_messages(host: HostInspection) -> set[str]:
    return {signature.name for signature in host.signatures}
