"""Finds who sends the most requests, from the end of the API servers' audit logs.

etcd cannot tell, because its only clients are the API servers.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple
from urllib.parse import quote

from etcdtui.model.cluster.measurements.profile import AccountRequests, AuditSample, ResourceScope
from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script
from etcdtui.text import sanitize

AUDIT_LOG_PATH = "/var/log/kube-apiserver/audit.log"
TAIL_BYTES = 16 << 20  # of each log: about 15,000 events
API_TAIL_BYTES = 8 << 20  # less, because through the API all of it is transferred
WINDOW_SECONDS = 300.0  # before the newest event
MAX_SILENCE_SECONDS = 600.0  # An API server that records its requests writes entries all the time.
MISSING_LOG_EXIT_CODE = 3
_MAX_ROWS = 200


class _AuditEvent(NamedTuple):
    finished: float  # epoch seconds
    duration: float  # seconds
    group: tuple[str, ...]  # account, verb, resource, namespace


def build_audit_script(layout: Layout) -> tuple[str, ...]:
    return (
        *layout.sudo,
        "sh",
        "-c",
        load_script("probe/audit"),
        "etcdtui-audit",
        layout.resolve(AUDIT_LOG_PATH),
        str(TAIL_BYTES),
    )


def format_api_path(node: str) -> str:
    """Return the path at which the API serves a node's audit log, as for oc adm node-logs."""
    return f"/api/v1/nodes/{quote(node, safe='')}/proxy/logs/{AUDIT_LOG_PATH.removeprefix('/var/log/')}"


def extract_requests(log_tail: bytes) -> bytes:
    """Reduce the end of an audit log to what the audit script prints. Invalid lines are skipped."""
    lines = []
    for line in log_tail.split(b"\n"):
        try:
            event = json.loads(line)
            if event["stage"] != "ResponseComplete" or event["verb"] in ("get", "watch"):
                continue
            target = event["objectRef"]
            values = (
                event["requestReceivedTimestamp"],
                event["stageTimestamp"],
                event["verb"],
                target.get("resource", ""),
                target.get("namespace", ""),
            )
            # Only the last field may contain spaces, and none a line break.
            fields = ["_".join(value.split()) or "-" for value in values]
            account = " ".join(event["user"].get("username", "")[:200].split()) or "-"
        except ValueError, LookupError, TypeError, AttributeError, RecursionError:
            continue
        lines.append(" ".join((*fields, account)) + "\n")
    return "".join(lines).encode("utf-8", "replace")


def parse_audit(outputs: Sequence[bytes], now: float, unread: tuple[str, ...] = ()) -> AuditSample:
    """Sum up list and write requests by account, verb and resource, the most time-consuming first."""
    events = [event for output in outputs for event in _parse_events(output)]
    newest = max((event.finished for event in events), default=0.0)
    events = [event for event in events if event.finished >= newest - WINDOW_SECONDS]
    counts = Counter(event.group for event in events)
    seconds: dict[tuple[str, ...], float] = defaultdict(float)
    for event in events:
        seconds[event.group] += event.duration
    requests = []
    for group in sorted(counts, key=lambda key: (-seconds[key], -counts[key]))[:_MAX_ROWS]:
        # The script prints "-" for a missing value.
        account, verb, resource, namespace = ("" if value == "-" else sanitize(value, 200) for value in group)
        requests.append(
            AccountRequests(account, verb, ResourceScope(resource, namespace), counts[group], seconds[group])
        )
    oldest = min((event.finished for event in events), default=0.0)
    has_readable_log = bool(outputs)
    is_outdated = has_readable_log and now - newest > MAX_SILENCE_SECONDS
    return AuditSample(now, newest - oldest, tuple(requests), unread, is_outdated)


def _parse_events(output: bytes) -> Iterator[_AuditEvent]:
    """Parse the output of the audit script. Invalid lines are skipped."""
    for line in output.decode("utf-8", "replace").split("\n"):
        fields = line.split(" ", 5)
        if len(fields) != 6:
            continue
        start_text, end_text, verb, resource, namespace, account = fields
        started, finished = parse_timestamp(start_text), parse_timestamp(end_text)
        if started and finished:
            yield _AuditEvent(finished, max(0.0, finished - started), (account, verb, resource, namespace))
