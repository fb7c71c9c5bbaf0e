"""The main jobs on the simulated cluster, the loss of a host or a store, and a user who takes advice."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.codes import FindingCode
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.upload_plan import UploadRequest
from etcdtui.procedures.engine.events import Progress, StepChanged
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.search.advice.commands import type_command
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.console import YesFlag
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.program import Etcdtui
from tests.sim.user import User
from tests.support.restore.simulated import STOPPED, back_up, plan_undo

STORE = "nas"
BOOT_SECONDS = 180
NOTICE_SECONDS = 30
GIVE_UP_SECONDS = 2 * 3600


@dataclass(frozen=True)
class Job:
    """``host`` is lost in the steps that name none. Without one, it is the host that the plan has chosen."""

    prepare: Callable | None
    plan: Callable
    host: str = ""


def _damage_member(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)


def _move_manifest(cluster, etcdtui):
    inject(cluster, "manifest", NODE_3)


def _lose_two_hosts(cluster, etcdtui):
    inject(cluster, "machine gone", NODE_2, NODE_3)


def _has_waited_too_long(event):
    return isinstance(event, Progress) and event.elapsed > GIVE_UP_SECONDS


def _plan_undo(etcdtui):
    (restore,) = (run for run in etcdtui.operations.list_runs() if run.kind == "restore")
    return plan_undo(etcdtui, restore)


JOBS = {
    "backup": Job(None, lambda etcdtui: etcdtui.plan(BackupRequest(second_node=True))),
    "repair": Job(_move_manifest, lambda etcdtui: etcdtui.plan(RepairRequest(0xA3)), NODE_3),
    "replacement": Job(_damage_member, lambda etcdtui: etcdtui.plan(ReplaceRequest(0xA3)), NODE_3),
    "restore": Job(back_up, lambda etcdtui: etcdtui.plan_restore(host=NODE_1), NODE_1),
    "survivor": Job(_lose_two_hosts, lambda etcdtui: etcdtui.plan_quorum_restore(), NODE_1),
    "undo": Job(STOPPED, _plan_undo, NODE_1),
}


class Incident:
    """One run of a job. With ``is_lost_for_good``, the user cannot bring back what it loses."""

    def __init__(self, simulate, job, *, is_lost_for_good=False):
        self.job, self._is_lost_for_good = JOBS[job], is_lost_for_good
        self.cluster, first = simulate(self.job.prepare, release="4.19", delays=SHORT_DELAYS)
        first.kill()
        self._share = first.directory / STORE
        self._share.mkdir()
        store = ConfiguredStore(STORE, partial(DirectoryStore, STORE, self._share))
        self.etcdtui = Etcdtui(self.cluster, first.directory, stores=(store,))
        self.etcdtui.wait(60)
        self.plan = self.job.plan(self.etcdtui)
        self._lost_host = None
        self.taken = []  # the kinds of the steps

    # -- The loss

    def lose_host(self, key, *, is_unattended=False):
        step = self.plan.get_step(key)
        name = step.host if step.host and self.cluster.hosts[step.host].is_on else self.job.host
        self._lost_host = self.cluster.hosts[name or self.plan.decision.host]
        return self._run(key, self._lost_host.power_off, is_unattended)

    def lose_store(self, key, *, is_unattended=False):
        return self._run(key, lambda: self._share.rename(self._share.with_name("away")), is_unattended)

    def _run(self, key, lose, is_unattended):
        user = YesFlag(self.plan) if is_unattended else User()
        user.when(lambda event: isinstance(event, StepChanged) and event.step == key, lose)
        if not is_unattended:  # a write waits for the API until its user stops the run
            user.when(_has_waited_too_long, lambda: user.run.cancel(), required=False)
        return self.etcdtui.run(self.plan, user)

    # -- The advice

    def read_step_of_result(self):
        return self.etcdtui.operations.advise_after_run(self.plan.id)

    def read_step_of_status(self):
        """Return what a newly started status says about the open run, or None if it does not see one."""
        self.etcdtui.kill()
        self.etcdtui.start()
        self.etcdtui.wait(NOTICE_SECONDS)
        steps = assess_cluster(diagnose_members(self.etcdtui.monitor)).next_steps
        return next((step for step in steps if step.problem == FindingCode.LOCK_LEFT), None)

    def follow(self, step, read_step):
        """Take the step, and assert that it helps. Only the step's data decides what the user does."""
        self.taken.append(step.kind)
        etcdtui = self.etcdtui
        match step.kind:
            case NextStepKind.MANUAL if self._is_lost_for_good and step.fallback:
                self.follow(step.fallback, read_step)
            case NextStepKind.MANUAL:
                self._bring_back(step)
                self.follow(read_step() or self.read_step_of_result(), read_step)
            case NextStepKind.RESUME:
                self._resume()
            case NextStepKind.ABANDON:
                self._abandon()
            case NextStepKind.BACKUP:
                etcdtui.complete(etcdtui.plan(type_command(etcdtui, etcdtui.wait(1), step.command)))
            case NextStepKind.UPLOAD:
                etcdtui.complete(etcdtui.plan(UploadRequest()))
            case NextStepKind.UNDO:
                etcdtui.complete(_plan_undo(etcdtui))
            case NextStepKind.START_AGAIN:
                etcdtui.complete(self.job.plan(etcdtui))
            case NextStepKind.DIAGNOSE:
                assert assess_cluster(diagnose_members(etcdtui.monitor)).next_steps
            case _:
                assert step.kind is NextStepKind.NONE and self._read_run().ending is Ending.DONE, step

    def _bring_back(self, step):
        if step.node:
            host = self.cluster.hosts[step.node]
            assert host is self._lost_host and not host.is_on, f"nothing to bring back: {step.message}"
            host.power_on()
        else:
            assert not self._share.exists(), f"nothing to bring back: {step.message}"
            self._share.with_name("away").rename(self._share)
        self.etcdtui.wait(BOOT_SECONDS)

    def _resume(self):
        before = self._count_settled_steps()
        skips_upload = self._is_lost_for_good and not self._share.exists()
        finished = self.etcdtui.resume(self.plan, SkippingUser() if skips_upload else User())
        assert finished.ending is Ending.DONE or self._count_settled_steps() > before, finished.message

    def _abandon(self):
        operations = self.etcdtui.operations
        operations.abandon(operations.get_interruption(self.plan.id), "Its host is gone.")
        hosts = (host for host in self.cluster.hosts.values() if host.is_on)
        assert not any(host.lock and host.lock.run == self.plan.id for host in hosts)
        self.etcdtui.wait(NOTICE_SECONDS)
        first, *_ = assess_cluster(diagnose_members(self.etcdtui.monitor)).next_steps
        assert first.kind not in (NextStepKind.RESUME, NextStepKind.UNDO, NextStepKind.ABANDON), first

    def _read_run(self):
        return self.etcdtui.journal.read_run(self.plan.id)

    def _count_settled_steps(self):
        return sum(
            state in (StepState.DONE, StepState.SKIPPED) for state in self._read_run().step_states.values()
        )


class SkippingUser(User):
    def _choose_by_default(self, question):
        is_upload = question.step in (f"store {STORE}", "manifest") and UserChoice.SKIP in question.choices
        return UserChoice.SKIP if is_upload else super()._choose_by_default(question)
