"""A timer's backup with pruning beside another run, and what must be left of the backups afterwards."""

import shutil
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.states import Ending, StepState
from tests.search import copies
from tests.search.properties import Property, Violation
from tests.search.runs import Source
from tests.sim.program import Etcdtui
from tests.sim.user import User

KEEP_ONE = RetentionRule(count=1)
MAX_SECONDS = 900.0


def run_scheduled_backup(world, *, is_on_same_machine):
    """Return when it has ended. Another machine shares only the hosts and the store with the user."""
    has_ended = world.cluster.process.make_flag()

    def work():
        directory = world.directory
        if not is_on_same_machine:  # outside the user's directory, because they cannot reach its files
            directory = world.directory.with_name(f"timer-{world.event_count}")
            shutil.rmtree(directory, ignore_errors=True)
        _back_up_and_prune(world, directory)
        has_ended.set()

    world.call_later(0, work)
    has_ended.wait(2 * MAX_SECONDS)


def _back_up_and_prune(world, directory):
    stores = tuple(replace(store, rule=KEEP_ONE) for store in world.etcdtui.monitor.backup_locations.stores)
    program = Etcdtui(
        world.cluster,
        directory,
        intervals=world.intervals,
        link_interval=120,
        stores=stores,
        rule=KEEP_ONE,
        rule_on_hosts=KEEP_ONE,
    )
    with suppress(EtcdTuiError):
        procedure = program.plan(BackupRequest())
        world.referee.note_colleague(program.runtime, procedure)
        user, pruning = User(), _Pruning(world, directory)
        user.at("thin", StepState.RUNNING, pruning.note_start)
        user.at("thin", StepState.DONE, pruning.check_remaining_backups)
        user.program, user.run = program, program.operations.run(procedure, user)
        user.run.wait(MAX_SECONDS)
        world.log(f"the scheduled backup has ended: {user.messages.get('thin', 'It did not prune.')}")
        if program.operations.can_resume(procedure.id):
            program.operations.abandon(program.operations.get_interruption(procedure.id), "It is not needed.")
    program.kill()


class _Pruning:
    """Compares the intact snapshots before and after. Every one of them is readable."""

    def __init__(self, world, directory):
        self._world, self._directory = world, directory
        self._started_at, self._before, self._change_count, self._open_runs = 0.0, [], 0, []

    def note_start(self):
        cluster = self._world.cluster
        self._started_at, self._change_count = cluster.now, len(cluster.changes)
        self._before = self._list_snapshots()
        self._open_runs = list(filter(self._is_open, self._world.runs.values()))

    def check_remaining_backups(self):
        world, remaining = self._world, self._list_snapshots()
        if world.referee.data.has_deletion_since(self._started_at):
            return
        paths = {(copy.host, copy.path) for copy in remaining}
        removed_on_hosts = {word for words in world.cluster.changes[self._change_count :] for word in words}
        for copy in self._before:
            if (copy.host, copy.path) in paths or (copy.host and copy.path not in removed_on_hosts):
                continue
            if any(_needs(run, copy) for run in self._open_runs):
                self._fail("deleted a backup that an open restore needs", copy)
            if not any(other.has_all_of(copy.state) or _is_later(other, copy) for other in remaining):
                self._fail("deleted the newest readable backup", copy)

    def _list_snapshots(self):
        directories = dict.fromkeys((self._world.directory, self._directory))
        return [copy for path in directories for copy in copies.list_snapshots(self._world.cluster, path)]

    def _is_open(self, run):
        """A run that was stopped before any change has no lock, so only its own machine knows of it."""
        if not run.is_restore or not run.has_begun or run.restored:
            return False
        operations = self._world.etcdtui.operations
        if run.ending is Ending.STOPPED and self._directory == self._world.directory:
            return operations.can_resume(run.procedure.id)
        return run.ending is None

    def _fail(self, summary, copy):
        self._world.fail(Violation(Property.KEPT_BACKUPS, f"a scheduled backup {summary}", str(copy)))


def _needs(run, copy):
    """A restore needs the backup that it restores, and the one that it has taken for its undo."""
    name = Path(copy.path).name
    is_chosen = run.source is Source.BACKUP and name == run.procedure.decision.backup.snapshot.name
    return is_chosen or ("DIRTY" in name and copy.state.origin == run.replaced_origin)


def _is_later(copy, other):
    """A backup of a restored cluster lacks writes that were given up."""
    return copy.state.origin != other.state.origin and Path(copy.path).name > Path(other.path).name
