"""Rules about the Kubernetes API and what it reports: operators, nodes, pods and certificate requests."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.model.advice.departures import leaving
from etcdtui.model.advice.unsettled import advise_guard_on
from etcdtui.model.cluster.health import ClusterHealth, Level
from etcdtui.model.cluster.operator_status import difference_to_etcd
from etcdtui.model.cluster.platform import OPERATORS, ApiFacts, OperatorWord
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import NO_NETWORK, Finding, Rule, Severity, failed_members, member_key
from etcdtui.model.hints import advise_diagnosis, pick
from etcdtui.model.problems import Fault, Problem
from etcdtui.model.write_keys import WriteKey

_SILENT = frozenset({Fault.REFUSED, Fault.SILENT, Fault.UNREACHABLE, Fault.DROPPED})


def api(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report an API that does not respond, rejects the login, or is not authenticated."""
    problem = view.api.problem if view.api_configured else None
    facts = view.api.value
    if problem is not None:
        since = ""
        if view.api.since is not None:
            since = f" Ongoing for {text.age(view.now - view.api.since)}."
        silent = problem.fault in _SILENT
        yield Finding(
            Code.API_UNAVAILABLE,
            "api",
            Severity.WARNING,
            "The Kubernetes API is not responding." if silent else _refusal(problem),
            problem.message + since,
            (silent and _without_api(view)) or problem.hint or _still_works(view),
            # The "quorum" finding exists only while quorum is lost.
            effect_of=("quorum", NO_NETWORK) if silent else (),
        )
    if facts is not None and not facts.authenticated:
        yield Finding(
            Code.API_UNAUTHENTICATED,
            "api-unauthenticated",
            Severity.WARNING,
            "The Kubernetes API is not authenticated: its responses could be forged.",
            "The kubeconfig sets insecure-skip-tls-verify, or uses an address without https.",
            "Add this cluster's certificate-authority-data to the kubeconfig.",
        )


def operators(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report degraded and progressing operators, and check the etcd operator's report on the members."""
    facts = view.api.current(view.now, FRESH_API) if view.api_configured else None
    if facts is None:
        return
    for operator in facts.operators:
        name = text.clean(operator.name)
        if operator.degraded or not operator.available:
            yield Finding(
                Code.OPERATOR_DEGRADED,
                f"operator-{operator.name}",
                Severity.WARNING,
                f"Operator {name} is {'degraded' if operator.degraded else 'not available'}.",
                text.clean(operator.message),
                f"{pick('Press Enter for details, or run', 'More')}: oc describe clusteroperator {name}",
                operator.name,
                effect_of=_behind_operator(facts, health, operator.name),
            )
        elif operator.progressing and operator.name in OPERATORS:
            yield Finding(
                Code.OPERATOR_PROGRESSING,
                f"rolling-{operator.name}",
                Severity.ADVICE,
                f"Operator {name} is rolling out.",
                f"{text.clean(operator.message)} cluster-backup.sh refuses to run during a rollout, "
                "because the parts of a backup might not match.".strip(),
                "Wait until it has finished before you back up or reboot.",
                operator.name,
            )
    if facts.guard_off:
        yield Finding(
            Code.QUORUM_GUARD_OFF,
            "guard",
            Severity.WARNING,
            "The etcd quorum guard is off. A rollout can break quorum.",
            "It is turned off in the etcd operator's unsupportedConfigOverrides. This is expected while a "
            "member is being replaced.",
            advise_guard_on(health, view.read_only),
        )
    if facts.word and health.source == "etcd":
        yield from _operator_disagrees(view, health, facts.word)
    for missing in facts.missing:
        yield Finding(Code.API_INCOMPLETE, f"api-{missing}", Severity.ADVICE, text.clean(missing))


def _behind_operator(facts: ApiFacts, health: ClusterHealth, name: str) -> tuple[str, ...]:
    """Return the keys of the findings that would explain a degraded operator.

    Any failed member explains the etcd operator. For the other control plane operators, the member's node
    must be down too. A node that is down and has no member explains all of them.
    """
    down = {node.name for node in facts.nodes if not node.ready}
    failed = tuple(
        member_key(row.member)
        for row in failed_members(health)
        if name == "etcd" or (name in OPERATORS and row.member.name in down)
    )
    without = name in OPERATORS and down - {row.member.name for row in health.members}
    return (*failed, "voters") if without else failed


def _operator_disagrees(view: ClusterView, health: ClusterHealth, word: OperatorWord) -> Iterator[Finding]:
    """Report the operator's member count if it differs from what etcd itself reports."""
    off = difference_to_etcd(word, health)
    if health.level is not Level.UNKNOWN and not off:
        return
    itself = f"etcd itself reports {health.quorum.healthy} of {health.quorum.voters} healthy."
    if health.level is Level.UNKNOWN:
        itself = "The operator depends on the API, so its status stops updating without quorum."
    if off >= 0:
        step = "The operator's status may lag behind etcd."
    else:
        step = "Trust etcd itself. If this lasts for minutes, read the operator's log."
    yield Finding(
        Code.OPERATOR_DISAGREES,
        "operator-disagrees",
        Severity.ADVICE,
        f"The etcd operator reports {word.available} of {word.members} members available.",
        f"“{text.clean(word.message)}” {itself}",
        step,
        effect_of=tuple(member_key(row.member) for row in failed_members(health)) if off > 0 else (),
    )


def nodes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report nodes that are not Ready, are going down or have no member, and pods that are waiting."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None or not facts.nodes:
        return
    members = {row.member.name: row.member for row in health.members if row.member.name}
    names = {node.name for node in facts.nodes}
    if members and members.keys() != names:
        extra, lacking = sorted(members.keys() - names), sorted(names - members.keys())
        told = []
        if extra:
            told.append(f"Members without a node: {text.listed(list(map(text.clean, extra)))}.")
        if lacking:
            node_list = text.listed(list(map(text.clean, lacking)))
            told.append(f"Nodes without a member: {node_list}.")
        yield Finding(
            Code.NODES_DIFFER,
            "nodes",
            Severity.WARNING,
            "The member list does not match the control plane nodes.",
            " ".join(told),
            f"Normal while a member is being replaced.{pick(' Press Enter for details.', '')}",
            effect_of=("voters",) if not extra else (),
        )
    for node in facts.nodes:
        if not node.ready:
            member = members.get(node.name)
            yield Finding(
                Code.NODE_NOT_READY,
                f"node-{node.name}",
                Severity.WARNING,
                f"Node {text.clean(node.name)} is not Ready.",
                text.clean(node.reason),
                advise_diagnosis(member.label) if member else pick("Press Enter to see why.", ""),
                node.name,
                member_id=member.id if member else None,
                effect_of=(member_key(member),) if member else ("voters",),
            )
        elif node.disk_pressure:
            yield Finding(
                Code.NODE_DISK_PRESSURE,
                f"pressure-{node.name}",
                Severity.WARNING,
                f"Node {text.clean(node.name)} has disk pressure: its kubelet evicts pods.",
                "By default, etcd shares that disk.",
                "Free up space over SSH: sudo du -xhd2 /var | sort -h | tail",
                node.name,
            )
    for one in leaving(facts):
        yield Finding(
            Code.NODE_LEAVING,
            f"leaving-{one.node}",
            Severity.ADVICE,
            one.reason,
            "Do not take another control plane node down in the meantime.",
            one.step,
            one.node,
        )
    for pod in facts.pods:
        if pod.waiting:
            member = members.get(pod.node)
            yield Finding(
                Code.POD_WAITING,
                f"pod-{pod.name}",
                Severity.WARNING,
                f"Pod {text.clean(pod.name)}: {text.clean(pod.waiting)}, "
                f"{text.counted(pod.restarts, 'restart')}.",
                f"{pod.ready} of {pod.containers} containers ready.",
                advise_diagnosis(member.label) if member else "",
                pod.node,
                member_id=member.id if member else None,
                effect_of=(member_key(member),) if member else (),
            )


def _refusal(problem: Problem) -> str:
    """Explain why the API cannot be used, if it did respond or was never contacted."""
    if problem.fault is Fault.LOGIN:
        return "The Kubernetes API does not accept this login."
    if problem.fault is Fault.RIGHTS:
        return "This login may not read the cluster through the Kubernetes API."
    return text.clean(problem.message, 200)


def _still_works(view: ClusterView) -> str:
    ssh = any(host.reach is Reach.SSH for host in view.hosts)
    works = "Everything that uses SSH still works." if ssh else ""
    return f"{pick('Press Enter for details.', '')} {works}".strip()


def _without_api(view: ClusterView) -> str:
    """Return the next step if some hosts were accessible only through the API, or "" if SSH works for all."""
    lost = [host.name for host in view.hosts if host.reach is not Reach.SSH]
    if not lost:
        return ""
    return f"No other access to {text.listed(lost)}. Get “ssh core@{lost[0]}” working."


def certificate_requests(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report pending kubelet certificate requests. A rebuilt node cannot join until they are approved."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is not None and facts.pending_csrs:
        yield Finding(
            Code.CSRS_PENDING,
            "csrs",
            Severity.WARNING,
            f"{text.counted(facts.pending_csrs, 'certificate request')} pending.",
            "A node joins when its CSRs are approved: first the client, then the serving certificate.",
            f"Review and approve them: {WriteKey.REQUESTS.shown(view.read_only)}",
        )


RULES: tuple[Rule, ...] = (api, operators, nodes, certificate_requests)
