"""Collects evidence that a member is down from independent sources, and weighs it. No I/O.

A removal needs two sources that say so and none that contradicts.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.health import MemberHealth, MemberState, in_words, judge
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.probe import Port, Probe, Try
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import FRESH, FRESH_API, ClusterView
from etcdtui.model.members import Member
from etcdtui.model.problems import Fault
from etcdtui.refusals import Refusal
from etcdtui.text import listed

ENOUGH = 2
# The operator caches the members' health for a minute, and has been seen to take 100 s.
MAX_OPERATOR_LAG_SECONDS = 180.0
OPERATOR_LAGS = "the etcd operator has not noticed the failure. Try again within about two minutes."
_ALIVE = frozenset(
    {
        MemberState.HEALTHY,
        MemberState.SLOW,
        MemberState.ALARM,
        MemberState.LEARNER,
        MemberState.NO_LEADER,
        MemberState.ISOLATED,
    }
)
_NOT_ABOUT_IT = frozenset(
    {Fault.LOGIN, Fault.RIGHTS, Fault.HOST_KEY, Fault.OTHER_HOST, Fault.NOT_ASKED, Fault.NO_TOOLS}
)


@dataclass(frozen=True, slots=True)
class Sign:
    """What one source says about the member.

    ``is_down`` is False if the member is alive, or if another machine has taken its place. ``may_lag`` is
    True if the failure is too recent for this source to know about it.
    """

    source: str
    dead: bool
    sentence: str
    may_lag: bool = False


def is_only_lagging(signs: Sequence[Sign]) -> bool:
    """Return whether the member is reported down, contradicted only by sources that may not know it yet."""
    against = [sign for sign in signs if not sign.dead]
    return 0 < len(against) < len(signs) and all(sign.may_lag for sign in against)


def weigh(name: str, signs: Sequence[Sign]) -> CheckResult:
    """Allow the removal if two sources say that the member is down and none contradicts. The reason lists
    them.
    """
    dead = [sign for sign in signs if sign.dead]
    alive = [sign for sign in signs if not sign.dead]
    evidence = "; ".join(sign.sentence for sign in dead)
    if is_only_lagging(signs):
        return CheckResult(False, f"Cannot remove {name} yet: {OPERATOR_LAGS}", code=Refusal.OPERATOR_LAGGING)
    if alive:
        against = "; ".join(sign.sentence for sign in alive)
        if not dead:
            return CheckResult(
                False,
                f"{name} answers after all: {against}. It must not be removed. Stop this run.",
            )
        return CheckResult(
            False,
            f"The sources disagree about {name}: {evidence}; but {against}. Removing a healthy member "
            "would cost a voter. Find out which source is wrong first.",
        )
    sources = list(dict.fromkeys(sign.source for sign in dead))
    if len(sources) < ENOUGH:
        seen = f"Only one source says so: {evidence}" if dead else "No source says so"
        return CheckResult(
            False,
            f"It is not certain that {name} is down. {seen}. If this is only a network fault, removing it "
            "would cost a healthy voter. Check it from a second host or through the API.",
        )
    return CheckResult(True, f"{name} is down according to {len(sources)} sources: {evidence}.")


def signs_of(view: ClusterView, target: Member) -> tuple[Sign, ...]:
    """Collect evidence from the current view: etcd via the query host, the member's own host, and the API."""
    row = judge(view).member(target.id)
    if row is None:
        return ()
    return (*_by_etcd(view, row), *_by_its_host(view, row), *_by_api(view, target))


def signs_probed(probe: Probe, own_host: str) -> tuple[Sign, ...]:
    """Collect evidence from a probe: connections to the member from other hosts, and its container."""
    tries = probe.of(Port.CLIENT) or probe.of(Port.PEER)  # a member that never started has no client port
    signs = [sign for tried in tries if (sign := _tried(tried, own_host)) is not None]
    own = probe.own
    if own is not None and own.runtime:
        container = own.container
        if container is None:
            signs.append(Sign("container", True, f"there is no etcd container on {own.name}"))
        elif not container.running:
            code = f" with code {container.exit_code}" if container.exit_code is not None else ""
            signs.append(Sign("container", True, f"its container on {own.name} has exited{code}"))
    return tuple(signs)


def _tried(tried: Try, own_host: str) -> Sign | None:
    source = f"seen from {tried.host}"
    if tried.health is not None and tried.health.status == 200:
        return Sign(source, False, f"{tried.target} reports that it is healthy (via {tried.host})")
    if tried.host == own_host:  # its own host is not an independent source
        return None
    if tried.problem is not None and tried.problem.fault in _NOT_ABOUT_IT:
        return None
    if not tried.connected:
        return Sign(source, True, f"{tried.target} is unreachable from {tried.host}")
    return None


def _by_etcd(view: ClusterView, row: MemberHealth) -> list[Sign]:
    source, through = f"seen from {view.speaking}", f" (via {view.speaking})"
    if row.state in _ALIVE:
        return [Sign(source, False, f"its etcd {in_words(row.state)} and answers{through}")]
    if row.state is MemberState.FOREIGN:
        reason = row.problem.message.rstrip(".") if row.problem else "something else answers at its address"
        return [Sign(source, False, reason)]
    if row.state is MemberState.TLS:
        words = "its etcd accepts connections, but its certificate is rejected; renew the certificate instead"
        return [Sign(source, False, words)]
    if row.state is MemberState.UNSTARTED:
        return [Sign("the member list", True, "etcd's member list shows that it never started")]
    if row.state in {MemberState.DOWN, MemberState.SILENT}:
        return [Sign(source, True, f"its etcd {in_words(row.state)}{through}")]
    return []


def _by_its_host(view: ClusterView, row: MemberHealth) -> list[Sign]:
    host = row.host
    if host is None or host.link.problem is None or host.link.problem.fault in _NOT_ABOUT_IT:
        return []
    # any other transport depends on the kubelet, as the node's condition does
    if host.reach is not Reach.SSH:
        return []
    here = any(h is not host and h.link.current(view.now, FRESH) is not None for h in view.hosts)
    if not here:  # our own network may be down
        return []
    return [Sign("SSH", True, f"{host.name} does not answer over SSH, but other hosts do")]


def _by_api(view: ClusterView, target: Member) -> list[Sign]:
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return []
    # If another member now has this name, its node and pod say nothing about this one.
    by_node = _by_node(facts, target.name) if view.holds_name(target) else []
    return [*_by_operator(view, facts, target), *by_node]


def _by_operator(view: ClusterView, facts: ApiFacts, target: Member) -> list[Sign]:
    if facts.word is None or not judge(view).quorum.present:
        return []  # without a quorum the operator's conditions are outdated
    if _named(facts.word.message, target):
        return [Sign("the etcd operator", True, f"the etcd operator says “{facts.word.message}”")]
    told = f"the etcd operator says “{facts.word.message}” and does not name it"
    row = judge(view).member(target.id)
    is_recent = row is not None and row.since is not None and view.now - row.since < MAX_OPERATOR_LAG_SECONDS
    return [Sign("the etcd operator", False, told, may_lag=is_recent)]


def _named(message: str, target: Member) -> bool:
    hosts = [url.partition("://")[2].rpartition(":")[0] for url in target.peer_urls]
    names = [target.name] if target.name else [f"NAME-PENDING-{host}" for host in hosts]
    for name in names:
        if re.search(rf"(?<![\w.-]){re.escape(name)} (?:is unhealthy|has not started)", message):
            return True
    return False


def _by_node(facts: ApiFacts, name: str) -> list[Sign]:
    if not name or not facts.nodes:
        return []
    node = facts.node(name)
    if node is None:
        return [Sign("the nodes", True, f"the API has no node {name}")]
    if not node.ready:
        why = f" ({node.reason})" if node.reason else ""
        return [Sign("the nodes", True, f"its node is not Ready{why}")]
    pod = facts.pod_on(name)
    if pod is None:
        return [Sign("the kubelet", True, f"{name} has no etcd pod")] if facts.pods else []
    count = f"{pod.ready}/{pod.containers}"
    if pod.waiting:
        return [Sign("the kubelet", True, f"its pod is {count} ready, {pod.waiting}")]
    if not pod.containers or pod.ready < pod.containers:
        return [Sign("the kubelet", True, f"its pod is {count} ready")]
    return [Sign("the kubelet", False, f"its pod is {count} ready on a node that is Ready")]


def in_one(signs: Sequence[Sign]) -> str:
    """List all evidence that the member is down, for the plan."""
    return listed([sign.sentence for sign in signs if sign.dead])


def in_short(signs: Sequence[Sign]) -> str:
    """Return the first piece of evidence that the member is down, and the other sources that agree."""
    dead = [sign for sign in signs if sign.dead]
    if not dead:
        return ""
    others = [source for source in dict.fromkeys(sign.source for sign in dead) if source != dead[0].source]
    verb = "agrees" if len(others) == 1 else "agree"
    return f"{dead[0].sentence} · {listed(others)} {verb}" if others else dead[0].sentence
