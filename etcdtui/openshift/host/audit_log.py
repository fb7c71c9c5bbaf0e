"""Finds who sends the most requests, from the end of the API servers' audit logs.

etcd cannot tell, because its only clients are the API servers.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable

from etcdtui.model.cluster.measurements.profile import AccountRequests, AuditSample, ResourceScope
from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script
from etcdtui.text import sanitize

AUDIT_LOG_PATH = "/var/log/kube-apiserver/audit.log"
TAIL_BYTES = 16 << 20  # of each log: about 15,000 events
WINDOW_SECONDS = 300.0  # before the newest event
MISSING_LOG_EXIT_CODE = 3
_MAX_ROWS = 200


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


def parse_audit(outputs: Iterable[bytes], now: float, unread: tuple[str, ...] = ()) -> AuditSample:
    """Sum up list and write requests by account, verb and resource, the most time-consuming first."""
    events = []
    for line in (line for output in outputs for line in output.decode("utf-8", "replace").split("\n")):
        fields = line.split(" ", 5)
        if (
            len(fields) == 6
            and (started := parse_timestamp(fields[0]))
            and (finished := parse_timestamp(fields[1]))
        ):
            events.append((finished, max(0.0, finished - started), (fields[5], *fields[2:5])))
    newest = max((finished for finished, _, _ in events), default=0.0)
    events = [event for event in events if event[0] >= newest - WINDOW_SECONDS]
    counts = Counter(group for _, _, group in events)
    seconds: dict[tuple[str, ...], float] = defaultdict(float)
    for _, duration, group in events:
        seconds[group] += duration
    requests = []
    for group in sorted(counts, key=lambda key: (-seconds[key], -counts[key]))[:_MAX_ROWS]:
        account, verb, resource, namespace = ("" if value == "-" else sanitize(value, 200) for value in group)
        requests.append(
            AccountRequests(account, verb, ResourceScope(resource, namespace), counts[group], seconds[group])
        )
    return AuditSample(
        now, newest - min((finished for finished, _, _ in events), default=0.0), tuple(requests), unread
    )
