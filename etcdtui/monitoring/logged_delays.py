"""Reads the delays that the members logged in the last minutes, including those before etcdtui started."""

from collections.abc import Callable

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.measurements.delays import convert_log_events, group_into_episodes
from etcdtui.model.cluster.measurements.harm import RECURRING_HARM_SECONDS, is_notable
from etcdtui.model.cluster.member_state import MemberHealth, build_member_rows
from etcdtui.monitoring.hosts.probe_queue import ProbeKind
from etcdtui.monitoring.member_probe import ProbedCluster
from etcdtui.openshift.api_objects import PODS_PATH
from etcdtui.openshift.etcd_pod import format_pod_name, has_exec_prefix
from etcdtui.openshift.host import slow_log_script
from etcdtui.openshift.host.slow_log_script import SlowLog
from etcdtui.parallel import Value, call_for_each

LOG_SCAN_TIMEOUT = 6  # seconds for the script on the host
LOG_READ_TIMEOUT = 8.0  # seconds, including the way to the host


def read_slow_log(cluster: ProbedCluster, row: MemberHealth, clock: Callable[[], float]) -> SlowLog:
    """Read the last minutes of the member's log: on its host if possible, and otherwise through the API."""
    host = row.host
    if host is None:
        raise Unreachable(f"The host of {row.member.label} is unknown.")
    layout = cluster.get_read_layout(host.name)
    if has_exec_prefix(layout.sudo):
        path = f"{PODS_PATH}/{format_pod_name(host.node or host.name)}/log"
        text = cluster.get_api_client().get_text(path, slow_log_script.POD_LOG_QUERY)
        return slow_log_script.parse_pod_log(text, clock(), get_clock_offset(row))
    script = slow_log_script.build_slow_log_script(layout, LOG_SCAN_TIMEOUT)
    runner = cluster.runner(host.name)
    completed = runner.probe_queue.run(
        ProbeKind.SLOW_LOG, lambda: runner.run(script, timeout=LOG_READ_TIMEOUT), LOG_READ_TIMEOUT
    )
    return slow_log_script.parse_slow_log(completed.stdout, host.name, clock())


def has_recent_delays(log: SlowLog, now: float) -> bool:
    """Return whether the log has a notable delay that is recent enough to be reported."""
    episodes = group_into_episodes(convert_log_events(log.events))
    return any(is_notable(episode) and now - episode.end <= RECURRING_HARM_SECONDS for episode in episodes)


def has_any_member_logged_delays(cluster: ProbedCluster, clock: Callable[[], float]) -> bool:
    """Read the logs of the running members in parallel. A log that cannot be read counts as quiet."""
    rows = {row.member.id: row for row in build_member_rows(cluster.view()) if row.is_running}
    outcomes = call_for_each(
        "reading a member's log",
        lambda member_id: read_slow_log(cluster, rows[member_id], clock),
        rows,
        LOG_READ_TIMEOUT,
    )
    logs = [outcome.value for outcome in outcomes.values() if isinstance(outcome, Value)]
    return any(has_recent_delays(log, clock()) for log in logs)


def get_clock_offset(row: MemberHealth) -> float:
    facts = row.host.facts.value if row.host else None
    return (facts.clock_offset if facts else None) or 0.0
