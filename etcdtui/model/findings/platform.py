"""Rules about facts from the Kubernetes API: the API itself, operators, nodes, pods, certificate requests."""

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
    """An API that does not respond or is not authenticated."""
    problem = view.api.problem if view.api_configured else None
    facts = view.api.value
    if problem is not None:
        since = f" For {text.age(view.now - view.api.since)}." if view.api.since is not None else ""
        silent = problem.fault in _SILENT
        yield Finding(
            Code.API_UNAVAILABLE,
            "api",
            Severity.WARNING,
            "The Kubernetes API is not responding." if silent else _refusal(problem),
            problem.message + since,
            (silent and _without_api(view)) or problem.hint or _still_works(view),
            effect_of=("quorum", NO_NETWORK) if silent else (),  # "quorum" exists only without a quorum
        )
    if facts is not None and not facts.authenticated:
        yield Finding(
            Code.API_UNAUTHENTICATED,
            "api-unauthenticated",
            Severity.WARNING,
            "The Kubernetes API is not authenticated: its answers could be forged.",
            "The kubeconfig says insecure-skip-tls-verify, or an address without https.",
            "Put certificate-authority-data of this cluster into the kubeconfig.",
        )


def operators(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Degraded and progressing operators, and the etcd operator's report on the members."""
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
                f"{pick('enter: its message. ', '')}More: oc describe clusteroperator {name}",
                operator.name,
                effect_of=_behind_operator(facts, health, operator.name),
            )
        elif operator.progressing and operator.name in OPERATORS:
            yield Finding(
                Code.OPERATOR_PROGRESSING,
                f"rolling-{operator.name}",
                Severity.ADVICE,
                f"Operator {name} is rolling out.",
                f"{text.clean(operator.message)} cluster-backup.sh refuses during a rollout: the parts of a "
                "backup might not match.".strip(),
                "Wait until it has finished before a backup or a reboot.",
                operator.name,
            )
    if facts.guard_off:
        yield Finding(
            Code.QUORUM_GUARD_OFF,
            "guard",
            Severity.WARNING,
            "The etcd quorum guard is off. A rollout can break quorum.",
            "unsupportedConfigOverrides of the etcd operator turn it off. Expected while a member is being "
            "replaced.",
            advise_guard_on(health, view.read_only),
        )
    if facts.word and health.source == "etcd":
        yield from _operator_disagrees(view, health, facts.word)
    for missing in facts.missing:
        yield Finding(Code.API_INCOMPLETE, f"api-{missing}", Severity.ADVICE, text.clean(missing))


def _behind_operator(facts: ApiFacts, health: ClusterHealth, name: str) -> tuple[str, ...]:
    """Keys of the findings that explain a degraded operator: failed members, for others than etcd those
    whose node is down, and nodes that are down and have no member."""
    down = {node.name for node in facts.nodes if not node.ready}
    failed = tuple(
        member_key(row.member)
        for row in failed_members(health)
        if name == "etcd" or (name in OPERATORS and row.member.name in down)
    )
    without = name in OPERATORS and down - {row.member.name for row in health.members}
    return (*failed, "voters") if without else failed


def _operator_disagrees(view: ClusterView, health: ClusterHealth, word: OperatorWord) -> Iterator[Finding]:
    """The operator's member count, if it differs from etcd's own."""
    off = difference_to_etcd(word, health)
    if health.level is not Level.UNKNOWN and not off:
        return
    itself = f"etcd itself: {health.quorum.healthy} of {health.quorum.voters} healthy."
    if health.level is Level.UNKNOWN:
        itself = "It looks through the API alone, and without a quorum its status stays as it was."
    yield Finding(
        Code.OPERATOR_DISAGREES,
        "operator-disagrees",
        Severity.ADVICE,
        f"The etcd operator reports {word.available} of {word.members} members available.",
        f"“{text.clean(word.message)}” {itself}",
        "Trust etcd itself: the operator looks less often."
        if off >= 0
        else "Trust etcd itself. If it stays for minutes: read the operator's log.",
        effect_of=tuple(member_key(row.member) for row in failed_members(health)) if off > 0 else (),
    )


def nodes(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Nodes that are not Ready, going down, or without a member; waiting pods."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None or not facts.nodes:
        return
    members = {row.member.name: row.member for row in health.members if row.member.name}
    names = {node.name for node in facts.nodes}
    if members and members.keys() != names:
        extra, lacking = sorted(members.keys() - names), sorted(names - members.keys())
        told = [f"Members without a node: {text.listed(list(map(text.clean, extra)))}."] if extra else []
        if lacking:
            told.append(f"Nodes without a member: {text.listed(list(map(text.clean, lacking)))}.")
        yield Finding(
            Code.NODES_DIFFER,
            "nodes",
            Severity.WARNING,
            "Member list and control plane nodes do not match.",
            " ".join(told),
            f"Normal while a member is being replaced.{pick(' enter: which ones', '')}",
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
                advise_diagnosis(member.label) if member else pick("enter: the reason", ""),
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
                "By default etcd shares that disk.",
                "Free space there, over SSH: sudo du -xhd2 /var | sort -h | tail",
                node.name,
            )
    for one in leaving(facts):
        yield Finding(
            Code.NODE_LEAVING,
            f"leaving-{one.node}",
            Severity.ADVICE,
            one.reason,
            "Take no other control plane node down meanwhile.",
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
    """Why the API cannot be used although it responds, or before it was contacted."""
    if problem.fault is Fault.LOGIN:
        return "The Kubernetes API does not accept this login."
    if problem.fault is Fault.RIGHTS:
        return "This login may not read the cluster through the Kubernetes API."
    return text.clean(problem.message, 200)


def _still_works(view: ClusterView) -> str:
    ssh = any(host.reach is Reach.SSH for host in view.hosts)
    works = "Everything over SSH works without it." if ssh else ""
    return f"{pick('enter: details.', '')} {works}".strip()


def _without_api(view: ClusterView) -> str:
    """Next step if only the API gave access to the hosts; empty if SSH works."""
    lost = [host.name for host in view.hosts if host.reach is not Reach.SSH]
    return f"Only it led to {text.listed(lost)}: make “ssh core@{lost[0]}” work." if lost else ""


def certificate_requests(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Pending certificate requests of kubelets, without which a rebuilt node cannot join."""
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
