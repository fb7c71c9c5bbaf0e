"""Collects the end of the etcd operator's log: from the hosts' files, or else through the API."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError, NotFound, Unreachable
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.monitoring.gather.collection import Collection, Gap, merge_collections, unwrap_collection
from etcdtui.monitoring.gather.logs import MAX_ETCD_LINES, make_log_file, open_host_transport
from etcdtui.monitoring.logs.transports import API_TIMEOUTS, START_TIMEOUT, LogExcerpt
from etcdtui.openshift.logs import operator_log
from etcdtui.openshift.logs.api_requests import LOST_LOG_PREFIX
from etcdtui.openshift.logs.host_commands import LogStream, LogWindow
from etcdtui.parallel import BackgroundCall, call_for_each
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.monitoring.cluster import Cluster

SUBJECT = "the etcd operator's log"
ROUTE_TIMEOUT = 30.0  # seconds


def collect_operator_log(cluster: Cluster) -> Collection:
    hosts, runtime = cluster.view().hosts, cluster.runtime
    names = [host.name for host in hosts if host.access_method is AccessMethod.SSH and not host.link.problem]
    read = partial(_read_from_host, cluster, runtime.monotonic() + ROUTE_TIMEOUT)
    from_hosts = merge_collections(
        unwrap_collection(SUBJECT, outcome, ROUTE_TIMEOUT, name)
        for name, outcome in call_for_each(f"reading {SUBJECT}", read, names, ROUTE_TIMEOUT, runtime).items()
    )
    # The files may be those of a former pod, while the operator runs on a host that was not read.
    if from_hosts.files and len(names) == len(hosts) and not any(gap.node for gap in from_hosts.gaps):
        return from_hosts
    call = BackgroundCall(
        f"reading {SUBJECT}", partial(_read_from_api, cluster), ROUTE_TIMEOUT, runtime=runtime
    )
    from_api = unwrap_collection(SUBJECT, call.wait(), ROUTE_TIMEOUT)
    if from_api.files:
        return Collection({**from_hosts.files, **from_api.files}, from_api.gaps)
    return from_hosts if from_hosts.files else merge_collections((from_hosts, from_api))


def _read_from_host(cluster: Cluster, deadline: float, host: str) -> Collection:
    command = operator_log.build_list_command(cluster.get_layout(host))
    result = cluster.runner(host).run(command, timeout=START_TIMEOUT)
    if not result.ok:
        raise EtcdTuiError(f"Its files cannot be listed: {sanitize(result.reason)}.")
    transport, parts = open_host_transport(cluster, host, deadline), []
    for saved_path, path in operator_log.parse_file_list(result.stdout_text()).items():
        excerpt = transport.read(LogStream(path, is_growing=False), LogWindow(MAX_ETCD_LINES))
        lines = [operator_log.remove_stream_tag(line) for line in excerpt.lines]
        parts.append(make_log_file(saved_path, LogExcerpt(lines, excerpt.is_cut), SUBJECT))
    return merge_collections(parts)


def _read_from_api(cluster: Cluster) -> Collection:
    if (gap := cluster.view().api_gap) is not None and not gap.is_late:
        raise Unreachable("No host that SSH reaches has it, and the API is not available.")
    api = cluster.get_api_client()
    parts: list[Collection] = []
    pods = api.get_list(operator_log.PODS_PATH)
    for saved_path, path, query in operator_log.list_log_requests(pods, MAX_ETCD_LINES):
        try:
            text = api.get_text(path, query, API_TIMEOUTS)
            if text.startswith(LOST_LOG_PREFIX):
                raise NotFound("The kubelet no longer has the log of this container.")
        except EtcdTuiError as error:
            subject = f"a part of {SUBJECT}" if any(part.files for part in parts) else SUBJECT
            parts.append(Collection(gaps=(Gap(subject, error.message),)))
        else:
            lines = [line for line in text.split("\n") if line]
            parts.append(make_log_file(saved_path, LogExcerpt(lines, len(lines) >= MAX_ETCD_LINES), SUBJECT))
    if not parts:
        raise NotFound("None of the operator's containers has started.")
    return merge_collections(parts)
