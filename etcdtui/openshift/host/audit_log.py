"""Finds who sends the most requests, from the end of the API servers' audit logs.

etcd cannot tell, because its only clients are the API servers.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable

from etcdtui.model.cluster.measurements.profile import AccountRequests, Audit, Resource
from etcdtui.openshift.json_values import moment
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script
from etcdtui.text import clean

PATH = "/var/log/kube-apiserver/audit.log"
TAIL = 16 << 20  # of each log: about 15,000 events
SPAN = 300.0  # before the newest event
MISSING = 3
_KEPT = 200


def build_audit_script(layout: Layout) -> tuple[str, ...]:
    return (*layout.sudo, "sh", "-c", script("look/audit"), "etcdtui-audit", layout.at(PATH), str(TAIL))


def parse_audit(outputs: Iterable[bytes], now: float, unread: tuple[str, ...] = ()) -> Audit:
    """Sum up list and write requests by account, verb and resource, the most time-consuming first."""
    events = []
    for line in (line for output in outputs for line in output.decode("utf-8", "replace").split("\n")):
        words = line.split(" ", 5)
        if len(words) == 6 and (began := moment(words[0])) and (ended := moment(words[1])):
            events.append((ended, max(0.0, ended - began), (words[5], *words[2:5])))
    newest = max((ended for ended, _, _ in events), default=0.0)
    events = [event for event in events if event[0] >= newest - SPAN]
    counts = Counter(kind for _, _, kind in events)
    seconds: dict[tuple[str, ...], float] = defaultdict(float)
    for _, took, kind in events:
        seconds[kind] += took
    requests = []
    for kind in sorted(counts, key=lambda one: (-seconds[one], -counts[one]))[:_KEPT]:
        account, verb, resource, namespace = ("" if word == "-" else clean(word, 200) for word in kind)
        requests.append(
            AccountRequests(account, verb, Resource(resource, namespace), counts[kind], seconds[kind])
        )
    return Audit(now, newest - min((ended for ended, _, _ in events), default=0.0), tuple(requests), unread)
