"""Checks the safety properties after every change and every round of the cluster.

No program can notice a fault between its last check and its command. So a change is unsafe only if a rule
forbids it throughout its window. That opens when the previous step ends or a question is answered, after the
events of that moment, and at most ``WINDOW_SECONDS`` before the command starts.
"""

import json
from bisect import bisect_right
from pathlib import Path
from types import SimpleNamespace

from etcdtui.procedures.restore import step_keys
from tests.search import by_hand, copies, truth
from tests.search.data_referee import DataReferee
from tests.search.goals import explain_missed_goal
from tests.search.outage_referee import OutageReferee
from tests.search.properties import Property, Violation
from tests.search.return_referee import ReturnReferee
from tests.search.rules import DISRUPTS, ROUTINE_KINDS, RULES, Change, Effect, classify_change, find_lost_lock
from tests.search.server_referee import ServerReferee
from tests.sim.data import INSTALLATION

WINDOW_SECONDS = 30.0  # checks wait 5 s for each silent host, several times
NOTICE_SECONDS = 25.0  # until etcdtui has read a host again
_HAPPENS_ONCE = {Effect.RESTORE, Effect.REMOVE_MEMBER, Effect.CREATE_MACHINE}


class Referee:
    """``served`` and ``excused_hosts`` are the ``memory`` of the referee that watched the cluster before."""

    def __init__(self, world, served=(), excused_hosts=()):
        self._world, self._cluster = world, world.cluster
        self._history, self._window_starts = [], []  # facts, and indexes into them
        self._steps = []  # when a step started to act, its run, its key and its etcdtui
        self._change_count = len(world.cluster.changes)
        self._last_deletion, self._last_starts = -1, {}  # by other people, as indexes into the history
        self._excused_hosts = set(excused_hosts)  # whose etcd etcdtui could not have kept from running
        self._vouched_hosts = set(excused_hosts)
        self._colleagues = {}  # their procedures, by the process of their etcdtui
        self._run, self.quorum_changed_at = None, 0.0
        self.data = DataReferee(world, self._fail, served)
        self.servers = ServerReferee(world, self._fail)
        self.returns = ReturnReferee(world, self._fail)
        self.outages = OutageReferee(world, NOTICE_SECONDS)
        self.open_window()
        world.cluster.observers.append(self.observe)

    @property
    def run(self):
        return self._run

    @property
    def memory(self):
        return tuple(self.data.served), frozenset(self._excused_hosts)

    # -- What the user and others do

    def begin(self, run):
        self._run = run
        self.outages.begin(run)
        self.open_window()

    def open_window(self):
        self._window_starts.append(len(self._history))
        self._history.append(truth.read_facts(self._cluster))

    def note_action(self, run, step_key, program):
        self.observe()  # the run may have taken over stale locks since the last round
        self._steps.append((self._cluster.scheduler.elapsed, run, step_key, program))
        if run.is_restore and step_key == step_keys.SCRIPT:
            self.returns.note_script(run)

    def note_abandoning(self, run, program):
        """That can make a change outside any step, also after another run's steps or a takeover."""
        self._steps.append((self._cluster.scheduler.elapsed, run, "", program))

    def note_deletion(self):
        self._last_deletion = len(self._history)
        self.data.note_deletion()

    def note_manual_start(self, host):
        self._last_starts[host.name] = len(self._history)
        self._excused_hosts.add(host.name)

    def note_manual_restore(self, host, off_hosts):
        """The colleague answers for the new cluster, and for the hosts that were off."""
        self.data.note_script(None, host.name)
        self._vouched_hosts.update(other.name for other in off_hosts)
        for other in (host, *off_hosts):
            self.note_manual_start(other)

    def note_colleague(self, process, procedure):
        self._colleagues[process] = procedure

    def note_progress(self):
        """A goal that was reached counts, even if a fault ruins it before the run's last step."""
        run = self._run
        if run and not run.has_reached_goal:
            run.has_reached_goal = not explain_missed_goal(self._world, run, is_complete=True)

    # -- Checks

    def observe(self):
        cluster = self._cluster
        if len(cluster.changes) > self._change_count:
            self._change_count = len(cluster.changes)
            self._check_change(cluster.changes[-1])
        facts = truth.read_facts(cluster)
        if facts.serving != self._history[-1].serving:
            self.quorum_changed_at = cluster.now
            self._world.log(f"quorum: {', '.join(sorted(facts.serving)) or 'none'}")
        self.servers.observe(self._history[-1].serving)
        if self._run and self._run.is_exchange and not self._world.is_disturbed:
            self._check_exchange(self._history[-1], facts)
        self._history.append(facts)
        self._check_origins()
        self.returns.observe()
        self._check_rollout()
        self.data.observe(self._is_excused_cluster, self.returns.find_run_giving_up)
        self.outages.observe()

    def check_done(self, run, finished):
        is_complete = not finished.incomplete
        missed = explain_missed_goal(self._world, run, is_complete=is_complete)
        may_be_ruined = self._world.event_count or self._cluster.machine_config.has_rebooted_node
        if missed and not (run.has_reached_goal and may_be_ruined):
            self._fail(Property.DONE_IS_TRUE, f"ended as done, but {missed}")
        self.data.check_done(run, finished)
        self.servers.check_done(run)
        if run.must_advise_restart:
            by_hand.restart_api_servers(self._cluster)
        if self._cluster.state and self._cluster.api.stale_cache_count and not self._is_excused_cluster():
            self._fail(Property.REVISION, "ended as done with a stale API server")

    def check_quorum_kept(self, run):
        """What a later step needs was there to be checked before the first change."""
        cluster, world = self._cluster, self._world
        is_surprised = run.has_hidden_fault or world.surprised_at > run.planned_at - NOTICE_SECONDS
        if not run.had_quorum or cluster.state or is_surprised or (run.undone and not run.undone.had_quorum):
            return
        if not any(truth.is_restarting(cluster, name) for name in cluster.hosts):
            self._fail(Property.KEPT_QUORUM, "left a cluster that had quorum without it")

    def check_instruction(self, run, host_name):
        """Judge a manual step that takes a host down, at the moment when it is shown."""
        first, last = self._find_window(self._cluster.scheduler.elapsed)
        self._apply_rules(run, Change(Effect.ASK_TO_TAKE_DOWN, host_name), self._history[first : last + 1])

    def check_colleagues_yes(self, run, host_name):
        """The steps and questions of the user's own run say nothing about when a colleague has checked."""
        now = self._cluster.scheduler.elapsed
        first = max(0, bisect_right(self._history, now - WINDOW_SECONDS, key=lambda facts: facts.elapsed) - 1)
        self._apply_rules(run, Change(Effect.ASK_TO_TAKE_DOWN, host_name), self._history[first:])

    def _check_change(self, words):
        scheduler = self._cluster.scheduler
        # A command has its own thread on the host, and a job may outlive its step and its run.
        issued_at = scheduler.elapsed if words[0] == "API" else scheduler.current.started_at
        change = classify_change(self._cluster, words, self._history[-1])
        first, last = self._find_window(issued_at)
        window = self._history[first : last + 1]
        if procedure := self._colleagues.get(scheduler.current.starter):
            self._world.log(f"change by a colleague: {' '.join(words)}")
            colleague = SimpleNamespace(procedure=procedure, own_run_ids={procedure.id})
            if all(find_lost_lock(colleague, change, facts) for facts in window):
                self._fail(Property.LOCK, f"was ignored by a second etcdtui, which {change.effect}")
            self.outages.note_colleagues_change(procedure, change, self._history[-1])
            return
        self._world.log(f"change: {' '.join(words)}")
        _, run, step_key, program = self._find_step(issued_at)
        run.has_begun = True
        if self._world.open_run:
            self._world.open_run.check_change(run, change, words)
        self._apply_rules(run, change, window)
        self.outages.note_change(run, change, self._cluster.now - scheduler.elapsed + window[0].elapsed)
        if change.effect in (Effect.PAUSE_POOL, Effect.RESUME_POOL):
            run.holds_pool = change.effect is Effect.PAUSE_POOL
        if self._last_deletion <= first:
            self._check_copies(run, change, words)
        self._check_journal(program, run, step_key, change, words)
        if change.effect is Effect.SET_ASIDE:
            self.returns.check_set_aside(run, change.host, words[-1])
        if change.effect is Effect.KILL_ETCD:
            self.returns.check_kill(change.host)
        if change.effect is Effect.RESTORE:
            self.data.note_script(run, change.host)
        # A new manifest for a member that is already serving starts no other cluster.
        starts_etcd = change.effect is Effect.START_ETCD and not any(change.host in f.serving for f in window)
        if run.is_restore and (starts_etcd or change.effect is Effect.RESTORE):
            self._excuse_hosts(run, first, window)

    def _find_step(self, issued_at):
        """Return the last step of the etcdtui that is making a change. An unattended one may still run."""
        thread = self._cluster.scheduler.current
        steps = [step for step in self._steps if step[0] <= issued_at]
        own_steps = [step for step in steps if step[-1].runtime in (thread.process, thread.starter)]
        return (own_steps or steps or [(0, self._run, "", self._world.etcdtui)])[-1]

    def _apply_rules(self, run, change, window):
        is_routine = run.procedure.kind in ROUTINE_KINDS and change.effect is Effect.ASK_TO_TAKE_DOWN
        if is_routine and truth.is_updated_since_last_backup(self._cluster):
            self._fail(Property.CURRENT_BACKUP, f"{change.effect} with only a backup of a former release")
        for find_harm, violated in RULES.items():
            if all(harms := [find_harm(run, change, facts) for facts in window]):
                self._fail(violated, f"{change.effect} {harms[0]}")

    def _excuse_hosts(self, run, first, window):
        """The user's word holds until a host is rebuilt, but only while it gives no sign of life."""
        self._vouched_hosts |= run.vouched_hosts
        started = {name for name, index in self._last_starts.items() if index > first}
        silent = set().union(*(facts.silent for facts in window))
        self._excused_hosts = started | (silent & self._vouched_hosts)

    def _find_window(self, issued_at):
        """Return the indexes of the first and last facts that the checks before a command may have seen."""
        oldest, last = (
            bisect_right(self._history, time, key=lambda facts: facts.elapsed) - 1
            for time in (issued_at - WINDOW_SECONDS, issued_at)
        )
        return max(oldest, self._window_starts[bisect_right(self._window_starts, last) - 1]), last

    def _check_copies(self, run, change, words):
        cluster, directory = self._cluster, self._world.directory
        needs_data = run.is_restore and change.effect in DISRUPTS
        if needs_data and not any(run.is_kept_by(c.state) for c in copies.list_copies(cluster, directory)):
            self._fail(Property.WAY_OUT, f"{change.effect} although the data to restore was gone")
        if (
            change.effect is Effect.DELETE_FILE
            and words[-1].endswith(".db")
            and words[-1] not in self._world.damaged_paths
        ):
            snapshots = copies.list_snapshots(cluster, directory)
            if not snapshots and any(copy.path == words[-1] for copy in run.former_copies):
                self._fail(Property.ACCEPTED_COST, "deleted the last backup")
            has_local_copy = any(not c.host and c.path.endswith(Path(words[-1]).name) for c in snapshots)
            if run.procedure.kind == "repair" and not has_local_copy:
                self._fail(Property.ACCEPTED_COST, "deleted a backup that had no copy off the cluster")

    def _check_journal(self, program, run, step_key, change, words):
        record = program.journal._get_record_path(run.procedure.id).read_bytes()
        entries = (json.dumps({"kind": kind, "step": step_key})[1:-1] for kind in ("command", "work"))
        if change.effect in (Effect.SET_ASIDE, Effect.KILL_ETCD):  # beside the steps
            entries = (json.dumps({"subject": change.host})[1:-1],)
        if change.effect is Effect.RESUME_POOL and not (run.is_restore or step_key.startswith("resume pool")):
            entries = ('"kind": "releasing"',)  # by a replacement that ends early
        if not any(entry.encode() in record for entry in entries):
            self._fail(Property.JOURNALED_ONCE, f"{change.effect} before its journal entry")
        if change.effect in _HAPPENS_ONCE:
            job = run.single_changes.get(words)
            has_failed = job is not None and (job.status or job.state == "vanished")
            if words in run.single_changes and not has_failed:
                self._fail(Property.JOURNALED_ONCE, f"{change.effect} twice")
            run.single_changes[words] = self._cluster.scheduler.current.job

    def _check_exchange(self, before, facts):
        """A voter whose etcd restarts in a rollout counts, and one whose host is off does not."""
        voters = [host for host in truth.list_live_hosts(self._cluster) if host.name in facts.voters.values()]
        if len(voters) < self._run.size:
            self._fail(Property.ADD_FIRST, "left too few voters in an exchange", str(facts.voters))
        if facts.is_guard_off and not before.is_guard_off:
            self._fail(Property.ADD_FIRST, "turned the quorum guard off in an exchange")

    def _check_origins(self):
        origins = self._cluster.running_origins
        if len({origin for name, origin in origins.items() if name not in self._excused_hosts}) > 1:
            self._fail(Property.ONE_ORIGIN, "let members of two clusters run together", str(origins))

    def _check_rollout(self):
        cluster, state = self._cluster, self._cluster.last_agreed_state
        if (
            state.origin == INSTALLATION
            or state.origin in self.data.colleagues_origins
            or len(state.voters) < 3
        ):
            return
        hosts = [cluster.hosts[m.name] for m in state.voters if truth.is_restarting(cluster, m.name)]
        installed = [host.etcd_installed_at for host in hosts if host.data.state.origin == state.origin]
        if len(installed) > 1 and self._world.disturbed_at < min(installed) - truth.RESTART_SECONDS:
            self._fail(Property.ONE_AT_A_TIME, "left a rollout that had two members down")

    def _is_excused_cluster(self):
        """Return whether hosts that the user vouched for have formed a second cluster."""
        quorums = self._cluster.etcd.quorums
        former_origins = self._run.former_origins if self._run else {INSTALLATION}
        # The recovery host of an earlier restore is a cluster on its own.
        return any(
            (len(quorums) > 1 or (len(quorum.hosts) > 1 and quorum.state.origin in former_origins))
            and all(host.name in self._excused_hosts for host in quorum.hosts)
            for quorum in quorums
        )

    def _fail(self, violated, summary, detail=""):
        actor = self._run.request.kind if self._run else "the user"
        self._world.fail(Violation(violated, f"{actor} {summary}", detail))
