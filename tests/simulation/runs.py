"""A planned procedure, with what it promised and what was true when the user accepted it."""

import re

from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.decision import HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from tests.sim.data import MemberData
from tests.simulation import truth

_ERASURE_PATTERN = re.compile(r"all disks [^.;]*are erased", re.IGNORECASE)
_RELEASE_PATTERN = re.compile(r"worker (may|can) (then )?take")


class Run:
    def __init__(self, world, request, procedure, chosen_servers=()):
        cluster = world.cluster
        self.request, self.procedure, self.size = request, procedure, world.size
        self.own_run_ids = {procedure.id, *world.runs}
        self.is_restore = isinstance(request, RestoreRequest | QuorumRequest | UndoRequest)
        self.undone = world.runs[request.run_id] if isinstance(request, UndoRequest) else None
        states = [host.data.state for host in cluster.hosts.values() if host.data]
        self.had_quorum = cluster.state is not None
        self.former_keys = world.referee.served_keys
        self.former_origins = {state.origin for state in states}
        self.former_hosts = [host.name for host in truth.list_live_hosts(cluster) if host.data]
        self.former_snapshots = set(world.directory.rglob("*.db"))
        self.wanted_keys = self._find_wanted_keys(world)
        risks = {risk.key for risk in getattr(procedure.decision, "accept", ())} if self.is_restore else set()
        self.may_stop_quorum = bool(risks & {HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK})
        self.may_lose_revisions = not isinstance(request, QuorumRequest) or self.has_newer_data(cluster)
        self.has_reached_goal, self.ending = False, None
        self.single_changes = {}  # those that must not be repeated, each with its job or None
        self.is_exchange = isinstance(request, ReplaceRequest) and request.exchange
        self.old_hosts, self.old_servers = {}, set()
        self.new_servers = {server.name for server in chosen_servers}
        self.erasable_servers, self.released_servers = set(), set()  # as confirmed questions have said
        if isinstance(request, ReplaceRequest):
            self._note_replaced_hosts(cluster)

    def _note_replaced_hosts(self, cluster):
        """The plan's title names the old nodes."""
        names = [decision.target.name for decision in self.procedure.decision.members]
        self.old_hosts = {name: cluster.hosts[name] for name in names if name in cluster.hosts}
        servers = cluster.metal.servers.values()
        self.old_servers = {server.name for server in servers if server.host and server.host.name in names}

    def _find_wanted_keys(self, world):
        decision = self.procedure.decision
        if self.undone:
            return self.undone.former_keys
        if isinstance(self.request, QuorumRequest):
            return truth.read_client_keys(world.cluster.hosts[decision.recovery.host].data.state)
        if isinstance(self.request, RestoreRequest):
            snapshots = dict(truth.list_snapshots(world.cluster, world.directory))
            return truth.read_snapshot_keys(snapshots.get(decision.backup.snapshot.name, b""))
        return self.former_keys

    def has_newer_data(self, cluster):
        """Return whether a host that a quorum restore stops has revisions that its recovery host lacks."""
        decision = self.procedure.decision
        own = cluster.hosts[decision.recovery.host].data
        return own is not None and any(
            isinstance(entry, MemberData)
            and entry.state.origin == own.state.origin
            and entry.state.revision > own.state.revision
            for node in decision.reachable_others
            for entry in cluster.hosts[node.host].files.values()
        )

    def accept(self, gate, *, has_quorum):
        """Note a confirmation. An undo announces that it stops whatever runs."""
        self.may_lose_revisions |= bool(gate.has_changed or gate.accepts)
        text = " ".join((gate.prompt, *dict(gate.facts).values()))
        if _ERASURE_PATTERN.search(text):
            self.erasable_servers = self.old_servers
        if _RELEASE_PATTERN.search(text):
            self.released_servers = self.old_servers
        if self.undone or (has_quorum and gate.accepts):
            self.may_stop_quorum = True
