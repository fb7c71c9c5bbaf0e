"""The README of an archive: what it holds, and what it lacks. No I/O."""

import time
from collections.abc import Iterable, Sequence

from etcdtui import __version__
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.gather.collection import Gap
from etcdtui.monitoring.gather.logs import MAX_ETCD_LINES, MAX_JOURNAL_LINES
from etcdtui.redaction import make_redactor
from etcdtui.text import join_with_and, sanitize

PRIVACY_NOTE = (
    "It contains names and addresses. Secrets and snapshots are not collected, and recognized keys, "
    "tokens and passwords are removed. Review it before sharing."
)
_CONTENTS = {
    "etcdtui/report.md": "the incident report",
    "etcdtui/journal.txt": "the recent runs, with their commands and output",
    "etcdtui/commands.txt": "the last commands that ran on the hosts",
    "etcdtui/findings.json": "the findings and next steps",
    "etcdtui/diagnosis.txt": "the diagnosis of each member",
    "etcdtui/hosts/": "everything that was read on each host",
    "etcdtui/graphs.csv": "the points of the graphs",
    "etcdtui/view.json": "the evidence that --from assesses",
    "etcd_info/": "etcdtui's own queries, in etcdctl's format",
    "namespaces/": f"API objects, and up to {MAX_ETCD_LINES:,} lines of each log",
    "cluster-scoped-resources/": "API objects",
    "host_service_logs/": f"up to {MAX_JOURNAL_LINES:,} lines of each node's journals",
}


def format_readme(view: ClusterView, paths: Sequence[str], gaps: Iterable[Gap]) -> str:
    assessment = assess_cluster(view)
    collected_at = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(view.now))
    lines = [
        f"This archive describes the etcd of {view.name} at {collected_at}.",
        f"etcdtui {__version__} wrote it in the layout of a must-gather.",
        "",
        f"{assessment.headline[0]}: {assessment.health.summary}",
        "",
        PRIVACY_NOTE,
        "",
        "To open it, run:",
        "",
        "    etcdtui --from ARCHIVE",
        "",
        "Contents:",
        "",
        *(
            f"    {prefix:<27}{description}"
            for prefix, description in _CONTENTS.items()
            if any(path.startswith(prefix) for path in paths)
        ),
        "",
    ]
    missing = [f"  - {line}" for line in describe_gaps(gaps)]
    lines += ["Not collected:", "", *missing] if missing else ["Every source was collected."]
    return "\n".join(lines) + "\n"


def describe_gaps(gaps: Iterable[Gap]) -> list[str]:
    """Return a line without secrets for each reason. A subject is only named with its first reason."""
    first_gaps: dict[tuple[str, str], Gap] = {}
    for gap in gaps:
        first_gaps.setdefault((gap.subject, gap.node), gap)
    gaps_by_reason: dict[str, list[Gap]] = {}
    for gap in first_gaps.values():
        gaps_by_reason.setdefault(gap.reason.rstrip("."), []).append(gap)
    redact = make_redactor()
    return [
        sanitize(redact(f"{_name_subjects(alike)} ({reason})"), 2000)
        for reason, alike in gaps_by_reason.items()
    ]


def _name_subjects(gaps: Sequence[Gap]) -> str:
    """Return a phrase such as "the etcd log and the kubelet journal of node1 and node2"."""
    subjects_by_nodes: dict[str, list[str]] = {}
    for subject in dict.fromkeys(gap.subject for gap in gaps):
        nodes = join_with_and([gap.node for gap in gaps if gap.subject == subject and gap.node])
        subjects_by_nodes.setdefault(f" of {nodes}" if nodes else "", []).append(subject)
    return "; ".join(join_with_and(subjects) + nodes for nodes, subjects in subjects_by_nodes.items())
