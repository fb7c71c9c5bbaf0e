"""The evidence about one member, as properties for the diagnosis rules to use."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.certificate_expiry import find_expiring_certificates
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.probes.probe import (
    FATAL_LOG_WEIGHT,
    ConnectionAttempt,
    ContainerInfo,
    LogSignature,
    MemberProbeResult,
    Port,
)
from etcdtui.model.cluster.replaced_machine import find_unexpected_hostname
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import Diagnosis
from etcdtui.model.diagnosis.host_conditions import diagnose_host_conditions
from etcdtui.model.membership.members import parse_url_host
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.text import join_with_and, sanitize

NETWORK_FAULTS = frozenset({Fault.SILENT, Fault.UNREACHABLE})
CONNECTION_FAULTS = NETWORK_FAULTS | {Fault.REFUSED, Fault.DROPPED}


@dataclass(frozen=True, slots=True)
class Evidence:
    """The evidence about one member, from a view and a probe."""

    view: ClusterView
    health: ClusterHealth
    row: MemberHealth
    probe: MemberProbeResult

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def host(self) -> HostView | None:
        """An unstarted member has no name, so its host is found through its node."""
        node = None if self.row.member.started else find_member_node(self.view, self.row.member.id)
        return node.host if node else self.row.host

    @property
    def host_name(self) -> str:
        return self.host.name if self.host else self.name

    @property
    def client_attempts(self) -> tuple[ConnectionAttempt, ...]:
        """The completed connection attempts to the member's client port."""
        return tuple(
            attempt for attempt in self.probe.get_attempts(Port.CLIENT) if not _failed_on_source_host(attempt)
        )

    @property
    def peer_attempts(self) -> tuple[ConnectionAttempt, ...]:
        return tuple(
            attempt for attempt in self.probe.get_attempts(Port.PEER) if not _failed_on_source_host(attempt)
        )

    @property
    def is_responding(self) -> bool:
        """Whether the member responds over HTTP at all, whatever the response says."""
        return self.row.is_current or any(attempt.health is not None for attempt in self.client_attempts)

    @property
    def all_attempts_failed(self) -> bool:
        """Whether there were connection attempts and all of them failed to reach the member."""
        return bool(self.client_attempts) and all(
            attempt.problem and attempt.problem.fault in CONNECTION_FAULTS for attempt in self.client_attempts
        )

    def all_attempts_failed_with(self, *faults: Fault) -> bool:
        return bool(self.client_attempts) and all(
            attempt.problem is not None and attempt.problem.fault in faults
            for attempt in self.client_attempts
        )

    @property
    def host_container(self) -> ContainerInfo | None:
        """The newest etcd container on the member's host, whichever member it runs."""
        return self.probe.own_host.latest_container if self.probe.own_host else None

    @property
    def host_runs_other_member(self) -> bool:
        """Whether the etcd on the host is a different member with its own peer URL, which must not be
        changed.
        """
        url = self.host_container.peer_url if self.host_container else ""
        member = self.row.member
        if not url or not member.peer_urls or self.row.is_current or url in member.peer_urls:
            return False
        # Members of old clusters may be listed with a host name but start with an address,
        # which is also in their client URLs.
        return parse_url_host(url) not in {parse_url_host(client_url) for client_url in member.client_urls}

    @property
    def container(self) -> ContainerInfo | None:
        """The member's own container."""
        return None if self.host_runs_other_member else self.host_container

    @property
    def same_name_member(self) -> MemberHealth | None:
        """A different, running member that has this member's name and owns its host, or None."""
        owner = self.view.find_name_owner(self.row.member)
        row = self.health.find_member(owner.id) if owner is not None else None
        if row is None or row.member.id == self.row.member.id or not row.is_current:
            return None
        return row

    @property
    def is_container_running(self) -> bool:
        return self.container is not None and self.container.is_running

    @property
    def container_uptime(self) -> float | None:
        """The seconds since the member's newest container was started."""
        if self.container is None or self.container.started is None:
            return None
        return self.probe.started_at + (self.clock_offset or 0.0) - self.container.started

    @property
    def last_exited_container(self) -> ContainerInfo | None:
        if self.probe.own_host is None or self.host_runs_other_member:
            return None
        return next((entry for entry in self.probe.own_host.containers if entry.state == "exited"), None)

    @property
    def host_evidence(self) -> HostEvidence:
        """The general evidence from the host. If none was collected, every part counts as not checked."""
        return self.probe.host_evidence or HostEvidence()

    @property
    def host_conditions(self) -> list[Diagnosis]:
        if self.unexpected_hostname and not self.row.is_current:
            return []  # they may be those of another machine
        return diagnose_host_conditions(self.view, self.row.member.name, self.row.host, self.probe.own_host)

    @property
    def expected_peer_url(self) -> str:
        """The peer URL that etcd on the member's node uses or waits for, or "" if it is unknown."""
        if self.host_container and self.host_container.peer_url:
            return self.host_container.peer_url
        node = find_member_node(self.view, self.row.member.id)
        others = (row.member for row in self.health.members if row.member.name)
        ports = {member.address.rpartition(":")[2] for member in others}
        if (
            self.row.member.started
            or isinstance(self.view.platform.nodes, Unknown)  # it may be the URL of a node that is new
            or not (node and node.api_node and node.api_node.address)
            or len(ports) != 1
        ):
            return ""
        address = node.api_node.address
        if (":" in address) != (":" in self.row.member.host_address):
            return ""  # the node may have an address of each family
        return f"https://{f'[{address}]' if ':' in address else address}:{ports.pop()}"

    @property
    def has_data(self) -> bool | None:
        """Whether the host's data directory holds a database, or None if that is unknown."""
        data = self.probe.own_host.data if self.probe.own_host else None
        return None if data is None else data.present and data.database_size is not None

    @property
    def lacks_manifest(self) -> bool:
        """Whether the kubelet is known to have no manifest for etcd, under any name."""
        own_host, facts = self.probe.own_host, self.host.facts.value if self.host else None
        has_copy = facts is not None and any(
            copy.pod == "etcd" for copy in get_seen(facts.manifest_copies, ())
        )
        return own_host is not None and own_host.has_manifest is False and not has_copy

    @property
    def restore_pod(self) -> RestorePod | None:
        """The restore pod that the host runs instead of the regular etcd pod, if any."""
        facts = self.row.host.facts.value if self.row.host else None
        if facts is not None and facts.has_host_access:  # the API may be down or outdated during a restore
            return facts.restore_pod
        return self.row.pod.restore_pod if self.row.pod else None

    @property
    def is_address_silent(self) -> bool:
        """Whether no host gets any reply from the member's address, not even a refusal."""
        is_connected = any(attempt.connected for attempt in (*self.client_attempts, *self.peer_attempts))
        return self.all_attempts_failed_with(*NETWORK_FAULTS) and not is_connected

    @property
    def signatures(self) -> tuple[LogSignature, ...]:
        """The known messages in the log of the member's own etcd, highest weight first."""
        if self.probe.own_host is None or self.host_runs_other_member:
            return ()
        return self.probe.own_host.signatures

    @property
    def fatal_signature(self) -> LogSignature | None:
        """The log message that explains why etcd exited."""
        return next((entry for entry in self.signatures if entry.weight >= FATAL_LOG_WEIGHT), None)

    def format_command(self, template: str) -> str:
        """Insert the member's values into a command template. Return "" if a required value is unknown."""
        host = self.host
        facts = host.facts.value if host else None
        node_name = self.row.member.name or (host.node if host else "")
        own_host = self.probe.own_host
        expiring_secrets = find_expiring_certificates(facts, node_name, self.view.now) if facts else {}
        data_directory = facts.data_directory if facts else ""
        if not data_directory and own_host and own_host.data:
            data_directory = own_host.data.path
        mounts = self.host_evidence.mounts
        values = {
            "name": node_name,
            "mount": mounts.missing_path if mounts else "",
            "id": self.row.member.listed_id or "",
            "container": self.container.id[:13] if self.container else "",  # as crictl shortens it
            "peer_url": self.expected_peer_url,
            "disk": data_directory,
            "secret": next(iter(expiring_secrets), ""),  # the one that expires first
        }
        if any(f"{{{name}}}" in template and not value for name, value in values.items()):
            return ""
        return template.format(**{name: shlex.quote(sanitize(value, 300)) for name, value in values.items()})

    def find_signature(self, *names: str) -> LogSignature | None:
        return next((signature for signature in self.signatures if signature.name in names), None)

    @property
    def host_was_inspected(self) -> bool:
        return self.probe.own_host is not None

    @property
    def unexpected_hostname(self) -> str:
        """The name of the machine at the member's address if it is not the expected one, or ""."""
        host = self.row.host
        if self.probe.own_host is not None:
            hostname = self.probe.own_host.hostname
        elif host is not None and host.facts.value is not None:
            hostname = host.facts.value.hostname
        else:
            hostname = ""
        return find_unexpected_hostname(self.health, self.row, hostname)

    @property
    def is_host_unreachable(self) -> bool:
        """Whether the host is unreachable over SSH or its kubelet, according to the probe or the view."""
        if self.probe.own_host is not None:
            return False
        link = self.row.host.link if self.row.host else None
        if link is not None and link.problem is None and (link.read_at or 0.0) >= self.probe.started_at:
            return False  # it has responded since, just too slowly for the probe
        link_problem = link.problem if link else None
        faults = {problem.fault for problem in (self.probe.own_host_problem, link_problem) if problem}
        if not self.is_accessed_via_api:
            return bool(faults & CONNECTION_FAULTS)
        if self.all_attempts_failed_with(Fault.REFUSED):
            return False  # the machine is running
        # A fault other than the kubelet's may be the API server's own, so it needs a second source.
        node_down = self.is_node_deleted or (self.node is not None and not self.node.ready)
        return Fault.KUBELET in faults or (bool(faults) and (node_down or self.is_address_silent))

    @property
    def is_accessed_via_api(self) -> bool:
        if self.row.host is None:  # only the API reports a silent kubelet
            problem = self.probe.own_host_problem
            return problem is not None and problem.fault is Fault.KUBELET
        return self.row.host.access_method is not AccessMethod.SSH

    @property
    def kubelet_problem(self) -> str:
        """A phrase such as "is inactive" if the kubelet is known to be down, and "" otherwise."""
        own_host, problem = self.probe.own_host, self.probe.own_host_problem
        if own_host is not None and own_host.kubelet in ("inactive", "failed"):
            return f"is {own_host.kubelet}"
        return "is unresponsive" if problem is not None and problem.fault is Fault.KUBELET else ""

    @property
    def host_key_changed(self) -> bool:
        """Whether the SSH server at the host's address presents a different host key than the known one."""
        link_problem = self.row.host.link.problem if self.row.host else None
        problem = self.probe.own_host_problem or link_problem
        return self.probe.own_host is None and problem is not None and problem.fault is Fault.HOST_KEY_CHANGED

    @property
    def node(self) -> NodeFacts | None:
        """The member's node according to a recent API response, or None."""
        if not self.view.is_name_owner(self.row.member):
            return None
        host_node_name = self.row.host.node if self.row.host else ""
        for name in sorted({self.row.member.name, host_node_name}):
            if name and (node := get_seen(self.view.platform.find_node(name), None)):
                return node
        return None

    @property
    def is_node_deleted(self) -> bool:
        """Whether the API has no node for this member, although it has nodes named after other members."""
        nodes = self.view.platform.nodes
        if isinstance(nodes, Unknown) or self.node is not None or not self.row.member.name:
            return False
        if not self.view.is_name_owner(self.row.member):
            return False
        member_names = {row.member.name for row in self.health.members}
        return any(node.name in member_names for node in nodes)

    @property
    def clock_offset(self) -> float | None:
        """The host's clock minus the local clock, in seconds."""
        readings = (self.probe.own_host, self.row.host.facts.value if self.row.host else None)
        offsets = (reading.clock_offset for reading in readings if reading is not None)
        return next((offset for offset in offsets if offset is not None), None)

    @property
    def seconds_in_state(self) -> float:
        """How long the member has been in its current state, or 0 if that is unknown."""
        return max(0.0, self.view.now - self.row.since) if self.row.since is not None else 0.0


def format_source_hosts(attempts: Sequence[ConnectionAttempt]) -> str:
    """Return the hosts that made the attempts, such as "masternode1 and masternode2"."""
    return join_with_and(list(dict.fromkeys(attempt.host for attempt in attempts)))


def _failed_on_source_host(attempt: ConnectionAttempt) -> bool:
    """Return whether the attempt failed on the host that made it, which says nothing about the member."""
    faults = (Fault.NOT_QUERIED, Fault.NO_TOOLS, Fault.LOGIN, Fault.PERMISSION)
    return attempt.problem is not None and attempt.problem.fault in faults
