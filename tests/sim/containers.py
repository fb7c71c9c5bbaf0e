"""etcd's containers and their logs, as the probe of a member prints them and the real parser reads them."""

import json

from etcdtui.lab.metadata import format_timestamp
from etcdtui.openshift.host.crash_before_boot import parse_crash_before_boot
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.probe_output import parse_member_probe
from tests.sim.files import LAYOUT


def read_containers(host, now, log_status=0):
    """Return the host's latest two etcd containers, newest first. ``log_status`` is that of crictl logs."""
    host_now = now + host.clock_offset
    lines = ["etcdtui member", f"date {host_now}", "runtime 0"]
    containers = (host.etcd.successor,) if host.has_stray_etcd else (host.etcd, host.previous_etcd)
    for container in filter(None, containers):
        lines += format_container(host, container, log_status, now)
    output = "\n".join((*lines, f"ended {host_now}", "end", ""))
    return parse_member_probe(output.encode(), host.name, LAYOUT, RequestTimes(now, now)).containers


def read_crash_before_boot(host):
    booted_at, crashed, last = host.last_boot or (0.0, None, None)
    if crashed is None or crashed.ready_at is None or crashed.signalled_at is not None:
        return None
    starts = f"{format_timestamp(crashed.started_at)} {format_timestamp(last.started_at)}"
    line = f"{crashed.attempt}.log {crashed.finished_at:.0f} {starts} {last.finished_at:.0f} {booted_at:.6f}"
    return parse_crash_before_boot(line)


def format_container(host, container, log_status, now):
    fields = {"attempt": container.attempt, "startedAt": _format_time(host, container.started_at)}
    yield f"container {container.id}"
    if container.is_running:
        fields["state"] = "CONTAINER_RUNNING"
        yield f"process {'T' if container.stall == 'frozen' else 'S'}"
        if container.data:  # until then, the process is the start script
            yield f"url {host.peer_url}"
    else:
        fields["state"], fields["exitCode"] = "CONTAINER_EXITED", container.exit_code
        fields["finishedAt"] = _format_time(host, container.finished_at)
        if container.exit_reason:
            fields["reason"] = container.exit_reason
    yield from (f'inspect     "{name}": {json.dumps(value)},' for name, value in fields.items())
    yield from (f"log {line}" for line in format_log(host, container, now))
    yield f"logged {log_status}"


def format_log(host, container, now):
    last_line = container.last_line
    if container.awaits_member:
        data_note = " but dataDir exists" if host.data else ""
        yield "#### attempt 0"
        yield (
            f'      member "{host.peer_url}" not found in member list{data_note}, '
            "check operator logs for possible scaling problems"
        )
        yield "#### sleeping..."
    elif last_line.startswith("member "):
        yield "#### attempt 0"
    elif not last_line.startswith("failed to create etcd client"):
        yield "Waiting for ports 2379, 2380 and 9978 to be released."
        if container.data or last_line:
            yield "+ exec nice -n -19 ionice -c2 -n0 etcd"
    if container.ready_at is not None:
        yield _format_entry(host, container.ready_at, "info", "ready to serve client requests")
    elif container is host.etcd and host.is_etcd_working:  # every 7 s
        yield _format_entry(host, now, "warn", "failed to publish local member to cluster through raft")
    if container.signalled_at is not None:
        yield _format_entry(host, container.signalled_at, "info", "received signal; shutting down")
    yield from last_line.splitlines()


def _format_entry(host, time, level, message):
    entry = {"level": level, "ts": _format_time(host, time), "msg": message}
    return json.dumps(entry, separators=(",", ":"))


def _format_time(host, time):
    return format_timestamp(time + host.clock_offset)
