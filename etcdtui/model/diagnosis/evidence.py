"""The evidence about one member, as properties for the diagnosis rules to use."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState
from etcdtui.model.cluster.platform import NodeFacts, TimeSource
from etcdtui.model.cluster.probe import ContainerSeen, Port, Probe, Signature, Try
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.diagnosis.replaced_machine import stranger
from etcdtui.model.members import host_of_url
from etcdtui.model.problems import Fault
from etcdtui.text import listed

NO_WAY = frozenset({Fault.SILENT, Fault.UNREACHABLE})
UNREACHED = NO_WAY | {Fault.REFUSED, Fault.DROPPED}


@dataclass(frozen=True, slots=True)
class Evidence:
    """The evidence about one member, from a view and a probe."""

    view: ClusterView
    health: ClusterHealth
    row: MemberHealth
    probe: Probe

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def host_name(self) -> str:
        return self.row.host.name if self.row.host else self.name

    @property
    def tries(self) -> tuple[Try, ...]:
        """The completed connection attempts to the member's client port."""
        return tuple(t for t in self.probe.of(Port.CLIENT) if not _unasked(t))

    @property
    def peer_tries(self) -> tuple[Try, ...]:
        return tuple(t for t in self.probe.of(Port.PEER) if not _unasked(t))

    @property
    def answers(self) -> bool:
        """Whether the member responds over HTTP at all, whatever the response says."""
        return self.row.current or any(t.health is not None for t in self.tries)

    @property
    def unreached(self) -> bool:
        """Whether there were connection attempts and all of them failed to reach the member."""
        return bool(self.tries) and all(t.problem and t.problem.fault in UNREACHED for t in self.tries)

    def all_are(self, *faults: Fault) -> bool:
        return bool(self.tries) and all(
            t.problem is not None and t.problem.fault in faults for t in self.tries
        )

    @property
    def on_host(self) -> ContainerSeen | None:
        """The newest etcd container on the member's host, whichever member it runs."""
        return self.probe.own.container if self.probe.own else None

    @property
    def serves_another(self) -> bool:
        """Whether the etcd on the host is a different member with its own peer URL, which must not be
        changed.
        """
        url = self.on_host.peer_url if self.on_host else ""
        member = self.row.member
        if not url or not member.peer_urls or self.row.current or url in member.peer_urls:
            return False
        # Members of old clusters may be listed with a host name but start with an address,
        # which is also in their client URLs.
        return host_of_url(url) not in {host_of_url(known) for known in member.client_urls}

    @property
    def container(self) -> ContainerSeen | None:
        """The member's own container."""
        return None if self.serves_another else self.on_host

    @property
    def namesake(self) -> MemberHealth | None:
        """A different, running member that has this member's name and owns its host, or None."""
        holder = self.view.holder_of_name(self.row.member)
        row = self.health.member(holder.id) if holder is not None else None
        return row if row is not None and row.member.id != self.row.member.id and row.current else None

    @property
    def running(self) -> bool:
        return self.container is not None and self.container.running

    @property
    def signatures(self) -> tuple[Signature, ...]:
        return self.probe.own.signatures if self.probe.own and not self.serves_another else ()

    @property
    def fatal(self) -> Signature | None:
        """The log message that explains why etcd exited."""
        return next((s for s in self.signatures if s.weight >= 80), None)

    def said(self, *names: str) -> Signature | None:
        return next((s for s in self.signatures if s.name in names), None)

    @property
    def own_asked(self) -> bool:
        return self.probe.own is not None

    @property
    def stranger(self) -> str:
        """The host name of a different machine at the member's address, or "" if there is none."""
        own, host = self.probe.own, self.row.host
        known = host.facts.value.hostname if host is not None and host.facts.value is not None else ""
        return stranger(self.health, self.row, own.hostname if own is not None else known)

    @property
    def host_fails(self) -> bool:
        """Whether the host is unreachable over SSH or its kubelet, according to the probe or the view."""
        if self.probe.own is not None:
            return False
        link = self.row.host.link if self.row.host else None
        if link is not None and link.problem is None and (link.at or 0.0) >= self.probe.began:
            return False  # it has responded since, just too slowly for the probe
        faults = {p.fault for p in (self.probe.own_problem, link.problem if link else None) if p}
        if not self.by_api:
            return bool(faults & UNREACHED)
        if self.all_are(Fault.REFUSED):
            return False  # the machine is running
        # Any other error may be the API server's own.
        node_down = self.node_gone or (self.node is not None and not self.node.ready)
        return Fault.KUBELET in faults or (bool(faults) and node_down)

    @property
    def by_api(self) -> bool:
        return self.row.host is not None and self.row.host.reach is not Reach.SSH

    @property
    def kubelet_trouble(self) -> str:
        """A phrase such as "is inactive" if the kubelet is known to be down, and "" otherwise."""
        own, problem = self.probe.own, self.probe.own_problem
        if own is not None and own.kubelet in ("inactive", "failed"):
            return f"is {own.kubelet}"
        return "is unresponsive" if problem is not None and problem.fault is Fault.KUBELET else ""

    @property
    def other_host(self) -> bool:
        """Whether the SSH server at the host's address presents a different host key than the known one."""
        link = self.row.host.link.problem if self.row.host else None
        problem = self.probe.own_problem or link
        return self.probe.own is None and problem is not None and problem.fault is Fault.OTHER_HOST

    @property
    def api_speaks(self) -> bool:
        return self.view.api.current(self.view.now, FRESH_API) is not None

    @property
    def node(self) -> NodeFacts | None:
        facts = self.view.api.current(self.view.now, FRESH_API)
        if not self.view.holds_name(self.row.member):
            return None
        names = {self.row.member.name, self.row.host.node if self.row.host else ""} - {""}
        return next((n for name in sorted(names) if (n := facts.node(name))), None) if facts else None

    @property
    def node_gone(self) -> bool:
        """Whether the API has no node for this member, although it has nodes named after other members."""
        facts = self.view.api.current(self.view.now, FRESH_API)
        if facts is None or self.node is not None or not self.row.member.name:
            return False
        if not self.view.holds_name(self.row.member):
            return False
        named = {r.member.name for r in self.health.members}
        return any(n.name in named for n in facts.nodes)

    @property
    def clock(self) -> tuple[float | None, float]:
        """The host's clock minus the local clock, and the margin of error, both in seconds."""
        readings = (self.probe.own, self.row.host.facts.value if self.row.host else None)
        known = (
            (one.clock_offset, one.clock_error) for one in readings if one and one.clock_offset is not None
        )
        return next(known, (None, 0.0))

    @property
    def clock_offset(self) -> float | None:
        return self.clock[0]

    @property
    def time_source(self) -> TimeSource | None:
        """What sets the host's clock, or None if that is unknown."""
        if self.probe.own is not None:
            return self.probe.own.time_source
        facts = self.row.host.facts.value if self.row.host else None
        return facts.time_source if facts else None

    @property
    def down_for(self) -> float:
        """How long the member has been in its current state, or 0 if that is unknown."""
        return max(0.0, self.view.now - self.row.since) if self.row.since is not None else 0.0

    @property
    def answering_late(self) -> bool:
        return self.row.state is MemberState.SLOW


def hosts_of(tries: Sequence[Try]) -> str:
    """Return the hosts that made the attempts, such as "masternode1 and masternode2"."""
    return listed(list(dict.fromkeys(t.host for t in tries)))


def _unasked(tried: Try) -> bool:
    """Return whether the attempt failed on the host that made it, which says nothing about the member."""
    faults = (Fault.NOT_ASKED, Fault.NO_TOOLS, Fault.LOGIN, Fault.RIGHTS)
    return tried.problem is not None and tried.problem.fault in faults
