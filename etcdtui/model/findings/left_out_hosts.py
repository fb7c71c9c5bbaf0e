"""A rule about hosts that were off during a restore, and still have the old cluster's data."""

from collections.abc import Iterator

from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.left_out_hosts import advise_switching_on, can_form_quorum, list_left_out_nodes
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import join_with_and, sanitize


def check_left_out_hosts(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    nodes = list_left_out_nodes(view)
    if not nodes:
        return
    names = [sanitize(node.name, 100) for node in nodes]
    pronoun = "it" if len(names) == 1 else "them"
    rejoining, caution = advise_switching_on(view, names), ""
    if parse_version(view.openshift.version) is None:
        caution = f"Keep {pronoun} off. What to do next depends on OpenShift's release, which is unknown."
    elif not rejoining:
        caution = f"Keep {pronoun} off, and replace {pronoun}."
    elif not health.all_voters_healthy or health.violations:
        caution = f"Keep {pronoun} off until the members are healthy."
    elif any(
        isinstance(view.observe_lock(row.host), Unknown) if row.host else True for row in health.members
    ):
        caution = f"Keep {pronoun} off until you know that no restore is running."
    is_dangerous = can_form_quorum(view, nodes)
    # One node can also be without a member for another reason, long after a restore.
    data = "etcd's data from before a restore" if is_dangerous else "old etcd data"
    risk = "Switched on together, they can form the old cluster again. What it accepts is lost."
    yield Finding(
        FindingCode.OLD_DATA_OFF,
        "left-out-hosts",
        Severity.WARNING if is_dangerous else Severity.ADVICE,
        f"{join_with_and(names)} may still have {data}.",
        make_rows("State", "down, and without a member")
        + make_rows("Risk", risk if is_dangerous else "")
        + make_rows("Afterwards", rejoining if caution else ""),
        None if caution else make_manual_step(rejoining),
        caution=caution,
    )


RULES: tuple[Rule, ...] = (check_left_out_hosts,)
