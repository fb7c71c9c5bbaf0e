"""A cluster with its etcdtui, the runs that were planned on it, and the timeline of what has happened."""

import random
import shutil
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

from etcdtui.model.backups.retention import RetentionRule
from etcdtui.procedures.replace.bare_metal.server import ServerRequired
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.search import statements, truth
from tests.search.case import Backups, Login, SavedState, Trait, User
from tests.search.conduct.other_cluster import MisledEtcdtui
from tests.search.patch_night import PatchNight
from tests.search.referee import Referee
from tests.search.runs import Run
from tests.search.server_choice import choose_server
from tests.sim.files import DATA, MANIFESTS
from tests.sim.program import INTERVALS, Etcdtui

# Polls take most of the time, so they are rarer than in ``tests.sim``. Checks still refresh the view.
ROUND_SECONDS, LINK_INTERVAL = 16.0, 120.0
MIN_POLL_SECONDS, MAX_POLL_SECONDS = 40.0, 240.0
MAX_ROLLOUT_SECONDS = 3600.0
ROLLOUT_GAP_SECONDS = 240.0  # within which new certificates start another one
SETTLE_SECONDS = 400.0  # of a long absence are simulated, and the rest is skipped


class BackingOffIntervals:
    """The engine's ``Intervals``, with polls that become rarer while a step waits."""

    def __init__(self, scheduler):
        slower = {
            "progress_interval": MAX_POLL_SECONDS,
            "job_poll_interval": 15.0,
            "lock_refresh_interval": 120.0,
        }
        vars(self).update(asdict(INTERVALS) | slower)
        self._scheduler = scheduler
        self.reset()

    def reset(self):
        self._since = self._scheduler.elapsed

    @property
    def goal_poll_interval(self):
        return min(max(MIN_POLL_SECONDS, self._scheduler.elapsed - self._since), MAX_POLL_SECONDS)


class World:
    """``seen`` is the memory of the referee that watched the cluster before."""

    def __init__(self, cluster, directory, seed, runs=(), seen=()):
        self.cluster, self.directory, self.size = cluster, directory, len(cluster.hosts)
        cluster.step_seconds = ROUND_SECONDS
        cluster.scheduler.random.seed(seed)
        self.random = random.Random(f"world {seed}")
        self.runs = dict(runs)  # by ID, oldest first
        self.runs_of_absent_colleagues = set()  # their IDs; etcdtui has exited there
        self.open_run = None  # the one that its owner has left
        self.login_cluster = None  # if the kubeconfig leads to another one
        self.timeline, self._started_at = [], cluster.now
        self.cures = []  # functions that end the current faults
        self.lasting_cures = []  # for those that stay when the run has stopped
        self.user, self.is_helped = User(), False
        self.proposed_request = None  # the last one that Enter has led to
        self.obstacles, self.refusal_codes = [], set()  # what has stopped the user's attempts
        self.correct_refusal = None  # why the user needed help, if so
        self.surprised_at = 0.0  # when an event last happened, or a fault ended by itself
        self.event_count, self.is_finished_by_hand = 0, False
        self.disturbed_at = 0.0  # when an event last affected the members or their objects
        self.traits, self.damaged_paths = (), set()  # the latter of snapshots
        self.wants_other_server = False  # on bare metal, even if the old one could be used
        self.knows_address_claims = False
        self.has_foreign_override = False  # somebody turned the quorum guard off without etcdtui
        self.original_origin = cluster.state.origin
        self.intervals = BackingOffIntervals(cluster.scheduler)
        self.referee = Referee(self, *seen)
        self.patch_night = PatchNight(self)
        self.original_files = {
            host: {path: host.files[path] for path in (DATA, *MANIFESTS.values()) if path in host.files}
            for host in cluster.hosts.values()
        }
        self.etcdtui, self.uses_ssh, self._is_over = None, True, False
        self._program_options = {}

    @property
    def is_disturbed(self):
        return bool(self.disturbed_at)

    @property
    def is_unaided(self):
        """Whether an unprepared user has only etcdtui's advice to go by."""
        return not self.user.is_prepared and not self.is_helped

    def move_to_machine(self, name):
        """The next etcdtui has copies of the backups, and no journal. The present one is left running."""
        former, self.directory, self.etcdtui = self.directory, self.directory / name, None
        self.directory.mkdir()
        for path in filter(Path.is_dir, (former / "backups", former / "nas")):
            shutil.copytree(path, self.directory / path.name)
        self.runs_of_absent_colleagues.update(self.runs.keys() - {self.open_run.run.procedure.id})

    def restart_etcdtui(self):
        self.start_etcdtui(ssh=self.uses_ssh, **self._program_options)

    def start_etcdtui(self, *, ssh=True, prunes=False, has_store=False):
        if self.etcdtui:
            self.etcdtui.kill()
        self._program_options = {"prunes": prunes, "has_store": has_store}
        options = {
            "api": self.user.login is not Login.NONE,
            "intervals": self.intervals,
            "link_interval": LINK_INTERVAL,
        }
        if prunes:
            options |= dict.fromkeys(("rule", "rule_on_hosts"), RetentionRule(count=1))
        if self.user.saved is not SavedState.CURRENT:
            options["first_hosts"] = self._choose_first_hosts() if ssh else ()
        if has_store or self.user.backups is Backups.IN_STORE:
            (self.directory / "nas").mkdir(exist_ok=True)
            options["stores"] = (
                ConfiguredStore("nas", partial(DirectoryStore, "nas", self.directory / "nas")),
            )
        if self.login_cluster:
            options["login_cluster"] = self.login_cluster
        program_type = MisledEtcdtui if self.login_cluster else Etcdtui
        self.etcdtui, self.uses_ssh = (program_type(self.cluster, self.directory, ssh=ssh, **options), ssh)

    def _choose_first_hosts(self):
        """The user names a host at which SSH works, if there is one."""
        hosts = [host for host in truth.list_live_hosts(self.cluster) if host.etcd and not host.ssh_fault]
        return (self.random.choice(hosts or list(self.cluster.hosts.values())).name,)

    def plan(self, request, chosen_servers=()):
        """Raises EtcdTuiError. The user chooses a bare-metal server, and another if that is rejected."""
        try:
            procedure = self.etcdtui.plan(request)
        except ServerRequired as required:
            node = required.options.node
            if [name for name, _ in chosen_servers].count(node) == 2:
                raise
            has_tried = any(run.procedure.kind == "replace" for run in self.runs.values())
            choice, server = choose_server(
                self.cluster,
                required.options,
                wants_other=self.wants_other_server,
                knows_old_bmc=has_tried or Trait.LATE_BMC_ERROR not in self.traits,
            )
            if Trait.WRONG_INSPECTION in self.traits:
                server.inspected_address = self.cluster.naming.make_address(200)
            self.log(f"chosen: the server {server.name}")
            return self.plan(request.with_server(required, choice), (*chosen_servers, (node, server)))
        if "retire" in procedure.warning and self._has_successor(procedure.decision.members[0]):
            self.log("chosen: retire it, because its successor votes")
            return self.plan(replace(request, retire=True, server=None))
        texts = (
            procedure.summary,
            procedure.warning,
            [(step.explanation, step.gate) for step in procedure.steps],
        )
        self.referee.servers.check_secrecy(repr(texts), "its plan")
        self.read(repr(texts))
        self.log(f"planned: {procedure.title}")
        run = self.runs[procedure.id] = Run(self, request, procedure, dict(chosen_servers).values())
        if request is self.proposed_request:
            self.referee.data.check_proposal(run)
        return run

    def _has_successor(self, decision):
        """Unlike etcdtui, the user knows how many nodes the cluster is meant to have."""
        voters = (self.cluster.state or self.cluster.last_agreed_state).voters
        return sum(voter.id != decision.target.id for voter in voters) >= self.size

    def abandon(self, interruption, reason):
        """Raises EtcdTuiError."""
        self.referee.note_abandoning(self.runs[interruption.id], self.etcdtui)
        self.etcdtui.operations.abandon(interruption, reason)

    def read(self, text):
        self.knows_address_claims |= statements.mentions_address_claims(text)

    def pass_time(self, seconds):
        self.cluster.advance(min(seconds, SETTLE_SECONDS))
        if seconds > SETTLE_SECONDS:
            self.patch_night.wait_for_colleagues()  # or their reboots would come after their yes has expired
            self.cluster.scheduler.skip(seconds - SETTLE_SECONDS)
            self.cluster.advance(3 * ROUND_SECONDS)

    def let_operators_finish(self):
        """Wait for the rollout and the update of the nodes, as far as they can go on."""
        cluster, deadline = self.cluster, self.cluster.now + MAX_ROLLOUT_SECONDS
        quiet_at = cluster.now
        while cluster.now < deadline:
            if truth.is_restart_ahead(cluster):
                quiet_at = cluster.now + ROLLOUT_GAP_SECONDS
            elif cluster.now >= quiet_at:
                return
            cluster.advance(60)

    def call_later(self, seconds, function):
        def wait_and_call():
            self.cluster.scheduler.wait(seconds)
            function()

        self.cluster.process.start_thread("later", wait_and_call)

    def end_faults(self):
        while self.cures:
            self.cures.pop()()
        self.referee.observe()

    def log(self, text):
        if not self._is_over:
            self.timeline.append(f"{self.cluster.now - self._started_at:8.1f} s  {text}")

    def fail(self, violation):
        """End the trial, from any thread."""
        scheduler = self.cluster.scheduler
        if not self._is_over:
            self._is_over = True
            scheduler.fail_test(violation)

    def close(self):
        self._is_over = True
        self.cluster.observers.clear()
        self.cluster.scheduler.close()
