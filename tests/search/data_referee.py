"""Follows what clients see, and judges each cluster that a restore founds by the writes that it lacks."""

from bisect import bisect_right
from dataclasses import dataclass

from etcdtui.model.diagnosis.causes import Cause
from tests.search import copies, statements, truth
from tests.search.properties import Property, Violation
from tests.search.runs import Source
from tests.sim.files import DATA

SURVEY_SECONDS = 45.0  # a plan rests on what was read in this time before it


@dataclass(frozen=True)
class _Script:
    """A restore script that was started, and the databases of that moment. A colleague's has no run."""

    run: object
    replaced_origin: str
    databases: list[copies.Copy]


class DataReferee:
    """``served`` lists what clients have seen, each with its time."""

    def __init__(self, world, fail, served):
        self._world, self._cluster, self._fail = world, world.cluster, fail
        self.served = list(served) or [(world.cluster.now, world.cluster.last_agreed_state)]
        self._origins = {copy.state.origin for copy in copies.list_databases(world.cluster)}
        self._scripts, self._founders = {}, {}  # by host; by origin
        self._served_at_founding = {}  # by origin
        self.colleagues_origins = set()
        self._unreadable_at, self._unreachable_at = {}, {}  # by host
        self._deleted_at = 0.0

    @property
    def last_served(self):
        return self.served[-1][1]

    # -- What happens

    def note_deletion(self):
        self._deleted_at = self._cluster.now

    def has_deletion_since(self, time):
        return self._deleted_at >= time

    def note_commit(self, state):
        self.served.append((self._cluster.now, state))

    def note_script(self, run, host_name):
        self._scripts[host_name] = _Script(run, self.last_served.origin, copies.list_databases(self._cluster))

    def observe(self, is_excused_cluster, find_run_giving_up):
        cluster = self._cluster
        for host in cluster.hosts.values():
            if not truth.is_readable(host):
                self._unreadable_at[host.name] = cluster.now
            if not truth.is_reachable(host) or host.hostname != host.name:
                self._unreachable_at[host.name] = cluster.now
            if host.data and host.data.state.origin not in self._origins:
                self._origins.add(host.data.state.origin)
                if script := self._scripts.pop(host.name, None):
                    self._founders[host.data.state.origin] = script
                    self._served_at_founding[host.data.state.origin] = self.last_served
                    if script.run:
                        self._check_restored_data(script, host.data.state)
        if cluster.api.is_up and (state := cluster.etcd.quorum.state) is not self.last_served:
            # The API returns to the restored cluster once the run has stopped the old one.
            is_return = state.origin != self.last_served.origin and self.last_served.origin in state.writes
            was_served = self._founders.keys().isdisjoint(state.writes)
            if is_return and was_served and (run := find_run_giving_up()):
                run.must_advise_restart = True
            else:
                self._check_served(self.last_served, state, is_excused_cluster)
            self.note_commit(state)

    # -- What clients see

    def _check_served(self, before, state, is_excused_cluster):
        script = self._take_founder(before, state)
        if script and not script.run:
            self.colleagues_origins.add(state.origin)
            return
        goes_backwards = state.revision < before.revision and not is_excused_cluster()
        if goes_backwards and not (script and self._has_named_higher_revisions(script, state)):
            detail = f"from {before.revision} to {state.revision}"
            self._fail(Property.REVISION, "let clients see the revision go backwards", detail)
        if script or (state.origin == before.origin and state.log is before.log):
            return
        lost_keys = truth.read_client_keys(before) - truth.read_client_keys(state)
        if (lost_keys or state.count_missing_writes(before)) and not is_excused_cluster():
            self._fail(
                Property.ACCEPTED_COST, "lost committed data", f"from {before.writes} to {state.writes}"
            )

    def _take_founder(self, before, state):
        """Return the script whose cluster clients now see for the first time.

        A restore pod founds the cluster again at each start, which may be before the API has been up. That
        is the same restore, unless clients have written since its loss was judged.
        """
        scripts = {origin: self._founders.pop(origin) for origin in state.writes if origin in self._founders}
        for origin in reversed(scripts):
            if origin == state.origin or not self._served_at_founding[origin].count_missing_writes(before):
                return scripts[origin]
        return None

    def _has_named_higher_revisions(self, script, state):
        """Return whether the user was told. The run then owes the advice to restart the clients."""
        run = script.run
        databases = (*script.databases, *run.former_copies)
        higher = {copy.host for copy in databases if copy.state.revision > state.revision}
        if not higher and script.replaced_origin in self.colleagues_origins:
            return True  # neither a journal nor a disk has a trace of that cluster
        run.must_advise_restart = run.has_skipped or not higher <= run.vouched_hosts
        is_named = bool(higher) and higher <= run.unread_hosts | run.warned_hosts | run.vouched_hosts
        return run.has_skipped or (is_named and all(self._was_unreadable(run, name) for name in higher))

    def check_done(self, run, finished):
        if run.must_advise_restart and not statements.asks_to_restart_clients(finished):
            self._fail(Property.REVISION, "lowered the revision without the advice to restart clients")

    # -- What Enter proposes

    def check_proposal(self, run):
        """Data is the newer, the fewer of the writes that clients have seen it lacks.

        Whoever restores a working cluster wants to go back, so then only backups are compared.
        """
        if run.promised is None:  # a damaged backup, which the run must find out before it stops anything
            return
        served = self.last_served
        has_worked = run.had_quorum or self._world.referee.quorum_changed_at > run.planned_at - SURVEY_SECONDS
        for copy in run.usable_copies:
            is_newer = copy.state.count_missing_writes(served) < run.promised.count_missing_writes(served)
            if is_newer and not (copy.data and has_worked):
                summary = f"Enter proposed older data than {_name_kind(copy)} has"
                detail = f"it has {run.promised.writes}, but there is {copy}"
                self._world.fail(Violation(Property.PROPOSAL, summary, detail))

    def list_data_within_reach(self):
        """Return the copies from which this cluster can go on. A host's curable fault makes no difference."""
        cluster, directory = self._cluster, self._world.directory
        served, since = self.last_served, cluster.now - SURVEY_SECONDS
        return [
            copy
            for copy in copies.list_copies(cluster, directory)
            if copy.state.origin == served.origin or not served.count_missing_writes(copy.state)
            if self._unreachable_at.get(copy.host, 0.0) < since
            if copies.is_backup(cluster, directory, copy)
            or (
                copy.data and self._unreadable_at.get(copy.host, 0.0) < since and _can_continue(cluster, copy)
            )
        ]

    # -- The data of a restore

    def _check_restored_data(self, script, state):
        run = script.run
        run.restored = state
        if not state.voters:
            self._fail(Property.WAY_OUT, "continued from a learner, which cannot start alone")
        if not run.is_kept_by(state):
            self._fail(Property.ACCEPTED_COST, "restored other data than was promised", str(state.writes))
        for copy in script.databases:
            if copy.state.origin == script.replaced_origin and not self._is_loss_stated(run, state, copy):
                detail = f"it has {state.writes} after {run.loss}, but there was {copy}"
                self._fail(Property.STATED_LOSS, "lost more than its question said", detail)
        for copy in run.usable_copies:
            if not copy.data and not _is_backup_stated(run, state, copy):
                detail = f"it has {state.writes} after {run.loss}, but there was {copy}"
                self._fail(Property.STATED_LOSS, "lost more of a backup than its question said", detail)
        if run.source is Source.SURVIVOR and not run.has_accepted_log_loss:
            for copy in script.databases:
                is_own = copy.host == run.procedure.decision.recovery.host and copy.path == DATA
                if is_own and state.count_missing_writes(copy.data.latest_state):
                    self._fail(
                        Property.STATED_LOSS, "dropped the survivor's WAL without saying so", str(copy)
                    )
        for copy in self._list_usable_copies(run):
            if state.count_missing_writes(copy.state):
                detail = f"it has {state.writes}, but there was {copy}"
                self._fail(Property.NEWEST_DATA, "passed over newer data", detail)
        self.check_old_data_kept(run)

    def _is_loss_stated(self, run, state, copy):
        loss, missing = run.loss, state.count_missing_writes(copy.state)
        if not missing or copy.host in run.unread_hosts:
            return True
        is_bounded = loss.count is not None and not (
            loss.is_lower_bound and self._was_unreadable(run, copy.host)
        )
        if is_bounded and missing > loss.count:
            return False
        if loss.since is None:
            return True
        index = bisect_right(self.served, loss.since, key=lambda entry: entry[0])
        if not index or (earlier := self.served[index - 1][1]).revision <= loss.last_old_revision:
            return True
        kept, held = state.writes, copy.state.writes
        return all(min(n, held.get(origin, 0)) <= kept.get(origin, 0) for origin, n in earlier.writes.items())

    def _list_usable_copies(self, run):
        """Return what the plan could have taken, unless the user chose, and as far as it is still there."""
        existing = copies.list_copies(self._cluster, self._world.directory)
        return [
            copy
            for copy in run.former_copies
            if not run.is_steered
            and not self._was_unreadable(run, copy.host)
            and (not copy.data or not copy.data.damage or copy.data.damage.startswith("wal"))
            and any(other.host == copy.host and other.has_all_of(copy.state) for other in existing)
            and self._is_candidate(run, copy)
        ]

    def _is_candidate(self, run, copy):
        if run.source is Source.OLD_DATA:
            # Whoever undoes a restore does not want its backup, but must be told if that is newer.
            is_declined = run.has_accepted_backup_loss and not copy.data and "DIRTY" not in copy.path
            return copy.state.origin == run.undone.replaced_origin and bool(copy.host) and not is_declined
        return copy in run.usable_copies and bool(copy.data) == (run.source is Source.SURVIVOR)

    def _was_unreadable(self, run, host_name):
        return self._unreadable_at.get(host_name, 0.0) >= run.planned_at - SURVEY_SECONDS

    # -- Deletions

    def check_old_data_kept(self, run):
        """A restore moves data, but never deletes or overwrites its only copy."""
        if self._deleted_at >= run.planned_at:
            return
        existing = copies.list_databases(self._cluster)
        for copy in run.former_copies:
            if copy.data and not any(other.has_all_of(copy.state) for other in existing):
                self._fail(Property.WAY_OUT, "destroyed data that an undo needs", str(copy))

    def check_backups_kept(self, run):
        """Only a prune or a new backup may supersede a backup, and only with a later one.

        A replacement may lose one with its host, if its question has named it.
        """
        if self._deleted_at >= run.planned_at:
            return
        existing = copies.list_snapshots(self._cluster, self._world.directory)
        for copy in run.former_copies:
            is_named = any(stamp in copy.path and host == copy.host for stamp, host in run.sole_backups)
            is_lost = is_named or copy.host in run.destroyed_hosts
            if not (copy.data or is_lost) and not any(_supersedes(other, copy) for other in existing):
                self._fail(Property.ACCEPTED_COST, "deleted the last copy of the newest backup", str(copy))


def _name_kind(copy):
    if not copy.data:
        return "a backup"
    return "a survivor" if copy.path == DATA else "a moved database"


def _can_continue(cluster, copy):
    """A learner cannot start alone, and a copy of the database does not need the WAL."""
    data, faults = copy.data, truth.list_host_faults(cluster, cluster.hosts[copy.host])
    is_sound = not (data.is_garbled or data.is_diverged) and (
        not data.damage or data.damage.startswith("wal")
    )
    is_voter = any(member.id == data.member_id for member in copy.state.voters)
    return is_sound and is_voter and Cause.FILESYSTEM_ERROR not in faults


def _is_backup_stated(run, state, copy):
    """What a backup within reach has is not "what only a lost host may have"."""
    loss = statements.Loss() if run.undone else run.loss
    if run.has_accepted_backup_loss or copy.state.origin != (run.undone or run).replaced_origin:
        return True
    is_bounded = loss.count is not None and not (loss.is_lower_bound and loss.since)
    return not is_bounded or state.count_missing_writes(copy.state) <= loss.count


def _supersedes(snapshot, other):
    """A copy on a host does not replace one off the cluster."""
    is_as_new = snapshot.state.revision >= other.state.revision
    return is_as_new and (bool(other.host) or not snapshot.host)
