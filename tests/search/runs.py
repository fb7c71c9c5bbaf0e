"""A planned procedure, with what it promised and what was true when the user accepted it."""

from enum import Enum, auto

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.decision import HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from tests.search import copies, statements, truth
from tests.sim.files import DATA


class Source(Enum):
    """Where a restore takes its data from."""

    BACKUP = auto()
    SURVIVOR = auto()
    OLD_DATA = auto()


_SOURCES = {RestoreRequest: Source.BACKUP, QuorumRequest: Source.SURVIVOR, UndoRequest: Source.OLD_DATA}


class Run:
    def __init__(self, world, request, procedure, chosen_servers=()):
        cluster = world.cluster
        self.request, self.procedure, self.size = request, procedure, world.size
        self.own_run_ids = {procedure.id, *world.runs}
        self.source = _SOURCES.get(type(request))
        self.is_restore = self.source is not None
        self.is_steered = bool(getattr(request, "host" if self.source is Source.SURVIVOR else "backup", None))
        self.is_exchange = isinstance(request, ReplaceRequest) and procedure.decision.members[0].is_exchange
        self.undone = world.runs[request.run_id] if isinstance(request, UndoRequest) else None
        # When it was planned
        self.planned_at, self.had_quorum = cluster.now, cluster.state is not None
        self.found_rollout = truth.is_rollout_open(cluster)
        self.planned_voter_count = len(cluster.last_agreed_state.voters)
        self.replaced_origin = world.referee.data.last_served.origin
        self.former_copies = copies.list_copies(cluster, world.directory)
        self.usable_copies = world.referee.data.list_data_within_reach() if self.is_restore else []
        # No check can foresee a fault that waits for a later command.
        self.has_hidden_fault = bool(cluster.script_failures) or any(
            host.lost_requests or host.lost_responses for host in cluster.hosts.values()
        )
        self.former_origins = {host.data.state.origin for host in cluster.hosts.values() if host.data}
        self.former_hosts = [host.name for host in truth.list_live_hosts(cluster) if host.data]
        self.destroyed_hosts = {h.name for h in cluster.hosts.values() if h.power is PowerState.DESTROYED}
        self.former_snapshots = set(world.directory.rglob("*.db"))
        self.promised = self._find_promised_state(world)
        self.old_hosts, self.old_servers = {}, set()
        self.kept_machines = set()  # the plan says that they stay beside their successors for a while
        self.new_servers = {server.name for server in chosen_servers}
        if isinstance(request, ReplaceRequest):
            self._note_replaced_hosts(cluster)
        member = cluster.last_agreed_state.find_member(getattr(request, "member_id", None))
        self.targets = {*self.old_hosts, *([member.name] if member else ())}
        # What the user has confirmed
        risks = {risk.key for risk in getattr(procedure.decision, "accept", ())} if self.is_restore else set()
        self.may_stop_quorum = bool(risks & {HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK})
        self.blockable_member = None
        self.loss, self.unread_hosts, self.vouched_hosts = statements.Loss(), set(), set()
        self.erasable_servers, self.released_servers = set(), set()
        self.is_old_server_vouched_for = self.has_accepted_update = self.has_skipped = False
        self.sole_backups, self.typed_count = set(), 0
        self.gives_up_old_cluster = False
        self.has_accepted_log_loss = self.has_accepted_backup_loss = False
        self.accepts_outage = False
        # What it has done
        self.started_at, self.holds_pool, self.releases_restarts = None, False, False
        self.has_begun = False  # it has asked a question, or changed something
        self.has_reached_goal, self.ending, self.restored = False, None, None
        self.boot_times = {name: host.booted_at for name, host in cluster.hosts.items()}  # at first
        self.rebooted_hosts = set()  # by its user
        self.single_changes = {}  # those that must not be repeated, each with its job or None
        self.warned_hosts, self.must_advise_restart = set(), False

    def _note_replaced_hosts(self, cluster):
        """The plan's title names the old nodes."""
        names = [decision.target.name for decision in self.procedure.decision.members]
        self.old_hosts = {name: cluster.hosts[name] for name in names if name in cluster.hosts}
        self.kept_machines = {
            decision.platform.machine
            for decision in self.procedure.decision.members
            if decision.keeps_node_for_successor
        }
        servers = cluster.metal.servers.values()
        self.old_servers = {server.name for server in servers if server.host and server.host.name in names}

    def _find_promised_state(self, world):
        decision = self.procedure.decision
        if self.source is Source.SURVIVOR:
            path = getattr(decision, "moved_database", "").removesuffix("/snap/db") or DATA
            data = world.cluster.hosts[decision.recovery.host].files.get(path)
            return data and data.state
        if self.source is Source.BACKUP:
            named = (copy for copy in self.former_copies if copy.path.endswith(decision.backup.snapshot.name))
            return next((copy.state for copy in named), None)
        return None

    def is_kept_by(self, state):
        """Return whether a cluster with this data keeps the promise of this restore."""
        if self.undone:
            restored = self.undone.restored
            return self.undone.replaced_origin in state.writes and not (
                restored and restored.origin in state.writes
            )
        if self.promised is None or state.count_missing_writes(self.promised):
            return False
        origin = self.promised.origin
        return self.source is Source.SURVIVOR or state.writes.get(origin) == self.promised.writes[origin]

    def accept(self, gate, *, has_quorum):
        """Note a confirmation. An undo announces that it stops whatever runs."""
        if self.is_restore:
            self.loss = statements.read_loss(gate) or self.loss
            self.unread_hosts |= statements.list_unread_hosts(statements.format_gate(gate))
            self.has_accepted_log_loss |= statements.announces_log_loss(gate)
            self.has_accepted_backup_loss |= statements.announces_later_backup(gate)
            self.gives_up_old_cluster |= statements.gives_up_old_cluster(gate)
            self.vouched_hosts |= statements.list_hosts_confirmed_off(gate)
        self.typed_count += bool(gate.phrase)
        self.accepts_outage |= gate.phrase == OUTAGE_PHRASE
        self.is_old_server_vouched_for |= statements.is_about_power(gate)
        self.sole_backups |= statements.list_sole_backups(gate)
        self.has_accepted_update |= statements.announces_update(gate)
        if statements.announces_erasure(gate):
            self.erasable_servers = self.old_servers
        if statements.announces_release(gate):
            self.released_servers = self.old_servers
        blocked_member = gate.accepts.get("blocked_member")  # that is no consent to any other disruption
        if has_quorum and blocked_member:
            self.blockable_member = blocked_member
        if self.undone or (has_quorum and gate.accepts and not blocked_member):
            self.may_stop_quorum = True
