"""Reads what an operator of static pods says in its messages.

A ClusterOperator quotes the conditions of the operator's own resource, each line as "TYPE: MESSAGE".
Source: library-go, ``UnionCondition`` and ``node_controller.go``.
"""

import re
from collections.abc import Iterable, Iterator

from etcdtui.model.cluster.platform import NodeFacts, OperatorCondition
from etcdtui.openshift.json_values import parse_timestamp

_QUOTE_PATTERN = re.compile(r"([\w-]{1,100}(?:Degraded|Progressing|Available)): (.*)")
_UNREADY_NODE_PATTERN = re.compile(
    r'"([^"]{1,253})" not ready since (?:(\S+) (\S+) \+0000 UTC|.{1,60}?) because (\w*) \((.*)\)', re.DOTALL
)


def split_quoted_conditions(summaries: Iterable[OperatorCondition]) -> Iterator[OperatorCondition]:
    """Yield the quoted conditions whose status is certain. Each has the time of the one that quotes it."""
    for summary in summaries:
        # One that is false also quotes faults that are too recent to count, and nothing marks those.
        if summary.status != "True" and (summary.type, summary.status) != ("Available", "False"):
            continue
        lines_by_type: dict[str, list[str]] = {}
        lines: list[str] = []
        for line in summary.message.splitlines():
            if (match := _QUOTE_PATTERN.match(line)) and match[1].endswith(summary.type):
                lines, line = lines_by_type.setdefault(match[1], []), match[2]
            lines.append(line)
        for kind, lines in lines_by_type.items():
            yield OperatorCondition(kind, summary.status, "", "\n".join(lines), summary.changed_at)


def find_degraded_count(summaries: Iterable[OperatorCondition]) -> tuple[OperatorCondition, ...]:
    """Return EtcdMembersDegraded's message as an EtcdMembersAvailable, even if it is too recent to count."""
    lines = (
        line for summary in summaries if summary.type == "Degraded" for line in summary.message.splitlines()
    )
    prefix = "EtcdMembersDegraded: "
    messages = (line.removeprefix(prefix) for line in lines if line.startswith(prefix))
    return tuple(OperatorCondition("EtcdMembersAvailable", "True", "", message, None) for message in messages)


def find_quoted_count(conditions: Iterable[OperatorCondition]) -> tuple[OperatorCondition, ...]:
    """Return the count that another controller quotes as an EtcdMembersAvailable. It may be minutes old."""
    counts = (condition.message.partition("cluster is unhealthy: ")[2] for condition in conditions)
    return tuple(OperatorCondition("EtcdMembersAvailable", "True", "", text, None) for text in counts if text)


def parse_unready_nodes(conditions: Iterable[OperatorCondition]) -> tuple[NodeFacts, ...]:
    """Return the nodes that NodeControllerDegraded names, with the Ready condition that it quotes."""
    message = next((c.message for c in conditions if c.type == "NodeControllerDegraded"), "")
    nodes = []
    for part in re.split(r'[:,] node (?=")', message):
        if match := _UNREADY_NODE_PATTERN.match(part):
            name, day, time, reason, text = match.groups()
            since = parse_timestamp(f"{day}T{time}Z") or 0.0
            nodes.append(NodeFacts(name, "", False, reason, ready_changed_at=since, message=text))
    return tuple(nodes)


def parse_backup_node(message: str) -> str:
    """Return the node in the message of RecentBackup, or "" if it names none."""
    match = re.search(r' on node "([^"]{1,253})"', message)
    return match[1] if match else ""
