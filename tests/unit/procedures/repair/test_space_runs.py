"""Defragmentation and NOSPACE runs over SSH and the API, including unknown outcomes and refusals."""

from __future__ import annotations

import io
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from etcdtui.cli.runs.headless import Console
from etcdtui.errors import NotAllowed
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.platform import ApiFacts, NodeFacts, NodeUpdate, OperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.etcd_pod import build_exec_prefix, has_exec_prefix
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.states import Ending, UserChoice
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member_status,
)
from tests.support.prechecks.routine import make_verified_backup
from tests.support.prechecks.scenario import GateConfirmingUser
from tests.support.procedures.fakes import (
    FakeContext,
    FakeJobs,
    make_connection_reset,
    make_plan_without_history,
    run_procedure,
    with_goal_timeout,
)

ALL = (1, 2, 3)
NOSPACE = ("memberID:161 alarm:NOSPACE ",)
REQUESTS = {"defragment": DefragmentRequest(), "nospace": NospaceRequest()}
URLS = {n: f"--endpoints={make_endpoint(n).url}" for n in ALL}


def make_updating_facts(
    *nodes: int, state: NodeUpdate = NodeUpdate.RUNNING, deleting: bool = False
) -> Reading[ApiFacts]:
    return make_api_reading(
        nodes=tuple(NodeFacts(f"masternode{n}", "", True, update=state, deleting=deleting) for n in nodes)
    )


class FakeFragmentedCluster(FakeContext):
    """Fragmented members that obey etcdctl. SSH reaches the hosts ``ssh``, the API the others."""

    def __init__(self, kind: str, ssh: tuple[int, ...] = ()) -> None:
        super().__init__(
            make_healthy_view(
                hosts=tuple(
                    make_host_view(n, access_method=AccessMethod.SSH if n in ssh else AccessMethod.API)
                    for n in ALL
                )
            )
        )
        self.kind, self.jobs, self.host = kind, FakeJobs(), self.runners["masternode2"]
        self.access = ClientAccess() if 2 in ssh else ClientAccess(sudo=build_exec_prefix("etcd-masternode2"))
        self.change_status(*ALL, db_size=100 * MIB, db_in_use=10 * MIB, errors=NOSPACE * (kind == "nospace"))
        for verb in ("get", "compaction", "put", "del"):
            self.host.on(verb)
        self.host.on("move-leader", side_effect=partial(self.change_status, *ALL, leader_id=0xA2))
        self.host.on("disarm", side_effect=partial(self.change_status, *ALL, errors=()))
        self.allow_defragmentation()

    def allow_defragmentation(self) -> None:
        for n in ALL:
            self.host.on("defrag", URLS[n], side_effect=partial(self.change_status, n, db_size=10 * MIB))

    def change_status(self, *members: int, **changes: object) -> None:
        endpoints = list(self.current_view.endpoints)
        for n in members:
            values = replace(endpoints[n - 1].status.value or make_member_status(n), **changes)
            endpoints[n - 1] = make_endpoint(n, status=Reading(values, NOW - 0.5))
        self.current_view = replace(self.current_view, endpoints=tuple(endpoints))

    def set_api_facts(self, facts: Reading[ApiFacts]) -> None:
        self.current_view = replace(self.current_view, api=facts)

    def fail_member(self, n: int) -> None:
        endpoints = self.current_view.endpoints
        self.current_view = replace(
            self.current_view, endpoints=(*endpoints[: n - 1], make_down_endpoint(n), *endpoints[n:])
        )

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode2", self.access

    def open_host(self, host: str) -> AccessMethod:
        assert self.kind != "nospace", "no pod can be stored under the alarm"
        return AccessMethod.DEBUG_POD

    def plan(self) -> Procedure:
        return make_plan_without_history(REQUESTS[self.kind], self)

    def run(self, plan: Procedure, directory: Path) -> tuple[Ending, list[str]]:
        """Run the plan as with --yes. Return the ending and the printed lines."""
        out = io.StringIO()
        console = Console(plan, yes=True, out=out)
        finished, _ = run_procedure(
            replace(plan, lockless=True), Journal(directory), context=self, jobs=self.jobs, user=console
        )
        return finished.ending, out.getvalue().splitlines()

    def confirm_all(self, plan: Procedure, directory: Path) -> tuple[Finished, GateConfirmingUser]:
        """Run the plan as a user who types every phrase."""
        return run_procedure(
            replace(plan, lockless=True),
            Journal(directory),
            context=self,
            jobs=self.jobs,
            user=GateConfirmingUser(),
        )

    @property
    def changes(self) -> list[str]:
        commands = (*self.host.commands, *(item.job.argv for item in self.jobs.records.values()))
        return [
            w for argv in commands for w in argv if w in {"compaction", "defrag", "move-leader", "disarm"}
        ]


@pytest.fixture(autouse=True)
def _settle_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdtui.procedures.repair.nospace_checks.COMPACTION_SETTLE_SECONDS", 0.0)


@pytest.mark.parametrize("kind", REQUESTS)
def test_space_repair_through_the_api_runs_in_the_etcd_pod_and_shrinks_the_databases(
    kind: str, tmp_path: Path
) -> None:
    context = FakeFragmentedCluster(kind)
    ending, lines = context.run(context.plan(), tmp_path)
    assert ending is Ending.DONE and lines[-1].count("100M → 10M") == 3
    assert context.jobs.started == [] and all(map(has_exec_prefix, context.host.commands))


def test_defrag_through_the_api_takes_host_locks_and_has_a_longer_timeout_than_etcdctl() -> None:
    plan = FakeFragmentedCluster("defragment").plan()
    step = plan.get_step("defragment a2")
    assert plan.needs_locks and "--command-timeout=1800s" in step.argv and step.action.timeout > 1800


def test_nospace_repair_without_ssh_warns_that_there_is_no_backup_and_no_lock(
    tmp_path: Path,
) -> None:
    context = FakeFragmentedCluster("nospace")
    plan = context.plan()
    assert plan.steps[0].key == "compact" and not plan.needs_locks
    for values in map(dict, (plan.summary, plan.steps[0].gate.facts)):
        assert values["Backup"].startswith("none: it needs SSH") and values["Lock"].startswith("none")
    context.run(plan, tmp_path)
    assert not rebuild_for_resume(Journal(tmp_path).read_run(plan.id)).needs_locks


@pytest.mark.parametrize("number", ALL)
def test_nospace_repair_takes_a_backup_and_host_locks_if_any_host_has_ssh(number: int) -> None:
    plan = FakeFragmentedCluster("nospace", ssh=(number,)).plan()
    assert (plan.steps[0].key, plan.steps[0].host, plan.needs_locks) == ("take", f"masternode{number}", True)


@pytest.mark.parametrize("ssh", [(), ALL], ids=["api", "ssh"])
def test_run_stops_after_a_failed_defragmentation(ssh: tuple[int, ...], tmp_path: Path) -> None:
    context = FakeFragmentedCluster("defragment", ssh)
    context.jobs.status = 1
    context.host.on("defrag", status=1, err="context deadline exceeded")
    ending, lines = context.run(context.plan(), tmp_path)
    assert (ending, context.changes) == (Ending.FAILED, ["defrag"])
    assert lines[-1].startswith("failed") and lines[-1].endswith(
        "No member is known to have been defragmented."
    )


@pytest.mark.parametrize("kind", REQUESTS)
def test_run_stops_on_a_dropped_exec_and_resumes_once_the_member_responds(kind: str, tmp_path: Path) -> None:
    context = FakeFragmentedCluster(kind)
    plan = context.plan()
    context.host.on("defrag", URLS[3], raises=make_connection_reset())
    ending, lines = context.run(plan, tmp_path)
    assert ending is Ending.STOPPED and lines[-1].endswith("Defragmented: masternode2 (1 of 3).")
    assert "move-leader" not in context.changes

    responding, again = context.current_view, rebuild_for_resume(Journal(tmp_path).read_run(plan.id))
    context.host.commands.clear()
    context.allow_defragmentation()
    context.fail_member(3)
    assert (context.run(again, tmp_path)[0], context.changes) == (Ending.STOPPED, [])
    context.current_view = responding
    assert context.run(again, tmp_path)[0] is Ending.DONE
    assert context.changes[:3] == ["defrag", "move-leader", "defrag"]


def test_run_waits_for_pages_to_be_freed_after_an_earlier_compaction(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "etcdtui.procedures.repair.nospace_checks.COMPACTION_SETTLE_SECONDS", 1.0
    )  # this clock stands still
    context = FakeFragmentedCluster("nospace")
    context.host.on("get", status=1, err="required revision has been compacted")
    plan = context.plan()
    _, lines = context.run(replace(plan, steps=tuple(with_goal_timeout(s, 0) for s in plan.steps)), tmp_path)
    assert context.changes == [] and "The members are still freeing pages." in lines[-1]


def test_defrag_without_exec_permission_is_refused_and_names_the_permission() -> None:
    problem = Problem(Fault.PERMISSION, "ann lacks the right to get pods/exec.", "Ask an administrator.")
    hosts = tuple(
        make_host_view(n, access_method=AccessMethod.API, link=Reading(problem=problem)) for n in ALL
    )
    with pytest.raises(NotAllowed, match="get pods/exec") as refusal:
        make_plan_without_history(DefragmentRequest(), FakeContext(ClusterView("prod", NOW, hosts=hosts)))
    assert refusal.value.hint == problem.hint


FAULTS_BY_REASON = {
    "masternode3 is down": lambda context: context.fail_member(3),
    "is the leader": lambda context: context.change_status(*ALL, leader_id=0xA2),
    "no longer raised": lambda context: context.change_status(*ALL, errors=()),
    "clears all alarms at once": lambda context: context.change_status(
        *ALL, errors=(*NOSPACE, "memberID:162 alarm:CORRUPT ")
    ),
    "Not enough space was freed": lambda context: context.change_status(3, quota=100 * MIB),
    "is being updated": lambda context: context.set_api_facts(make_updating_facts(2)),
    "not reporting its database size": lambda context: context.fail_member(3),
}
REFUSALS = [
    ("defragment", "check", "masternode3 is down"),
    *((kind, "lead a1", "masternode3 is down") for kind in REQUESTS),
    *(
        (kind, "defragment a2", reason)
        for kind in REQUESTS
        for reason in ("masternode3 is down", "is the leader")
    ),
    *(("defragment", key, "is being updated") for key in ("check", "lead a1", "defragment a2")),
    ("nospace", "compact", "masternode3 is down"),
    ("nospace", "compact", "no longer raised"),
    ("nospace", "disarm", "clears all alarms at once"),
    ("nospace", "disarm", "Not enough space was freed"),
    ("nospace", "disarm", "not reporting its database size"),
]


@pytest.mark.parametrize("ssh", [(), ALL], ids=["api", "ssh"])
@pytest.mark.parametrize(("kind", "key", "reason"), REFUSALS)
def test_step_is_refused_if_the_cluster_changed_after_planning(
    kind: str, key: str, reason: str, ssh: tuple[int, ...], tmp_path: Path
) -> None:
    context = FakeFragmentedCluster(kind, ssh)
    plan = context.plan()
    FAULTS_BY_REASON[reason](context)
    ending, lines = context.run(replace(plan, steps=(plan.get_step(key),)), tmp_path)
    assert (ending, context.changes) == (Ending.REFUSED, []) and reason in lines[-1]


@pytest.mark.parametrize("kind", REQUESTS)
def test_refusal_cases_cover_each_precheck_on_its_own(kind: str) -> None:
    """This way, a precheck cannot be dropped, or added without a test case, unnoticed."""
    plan, alone = FakeFragmentedCluster(kind).plan(), set()
    for key, reason in (case[1:] for case in REFUSALS if case[0] == kind):
        context = FakeFragmentedCluster(kind)
        FAULTS_BY_REASON[reason](context)
        refusing = [n for n, check in enumerate(plan.get_step(key).prechecks) if not check(context).allowed]
        alone.add((key.split()[0], *refusing))
    assert alone == {(step.key.split()[0], n) for step in plan.steps for n in range(len(step.prechecks))}


DISTURBANCES = pytest.mark.parametrize(
    ("facts", "code"),
    [
        (make_api_reading(operators=(OperatorFacts("etcd", True, True, False),)), Refusal.ROLLOUT_RUNNING),
        (make_updating_facts(2), Refusal.UPDATE_RUNNING),
        (make_updating_facts(2, state=NodeUpdate.FAILED), Refusal.UPDATE_RUNNING),
        (make_updating_facts(2, deleting=True), Refusal.NODE_DELETING),
    ],
)


@DISTURBANCES
def test_rollout_or_node_update_only_causes_a_warning_in_a_nospace_repair(facts, code, tmp_path):
    context = FakeFragmentedCluster("nospace")
    context.set_api_facts(facts)
    plan = context.plan()
    assert "Caution" in dict(plan.summary)
    assert context.run(plan, tmp_path)[0] is Ending.DONE


@DISTURBANCES
def test_defrag_during_a_rollout_or_update_needs_a_typed_phrase_even_with_the_yes_flag(facts, code, tmp_path):
    context = FakeFragmentedCluster("defragment")
    context.set_api_facts(facts)
    plan = context.plan()
    assert [risk.key for risk in plan.decision.accept] == [code]
    ending, lines = context.run(plan, tmp_path / "yes")
    assert (ending, context.changes) == (Ending.CANCELLED, [])
    assert lines[-1].endswith("type :defrag in the dashboard.")
    assert context.confirm_all(plan, tmp_path)[0].ending is Ending.DONE
    assert rebuild_for_resume(Journal(tmp_path).read_run(plan.id)).decision.accept == plan.decision.accept


@pytest.mark.parametrize(
    ("change", "code"),
    [
        (lambda context: context.set_api_facts(make_updating_facts(2, 3)), Refusal.UPDATE_RUNNING),
        (lambda context: context.set_api_facts(make_updating_facts(2, deleting=True)), Refusal.NODE_DELETING),
        (lambda context: context.fail_member(2), Refusal.QUORUM_AT_RISK),
    ],
)
def test_accepting_an_update_risk_does_not_cover_later_risks(change, code, tmp_path):
    context = FakeFragmentedCluster("defragment")
    context.set_api_facts(make_updating_facts(2))
    plan = context.plan()
    change(context)
    finished, _ = context.confirm_all(plan, tmp_path)
    assert (finished.code, context.changes) == (code, [])


def test_defrag_on_an_etcd_version_with_a_known_bug_needs_a_fresh_backup_and_a_typed_phrase(tmp_path):
    context = FakeFragmentedCluster("defragment")
    context.change_status(*ALL, version="3.5.4")

    def back_up(age):
        context.current_view = replace(
            context.current_view,
            locations=(LocationView(LOCAL_MACHINE, Reading((make_verified_backup(age),), NOW)),),
        )

    with pytest.raises(NotAllowed) as refusal:
        context.plan()
    assert refusal.value.code is Refusal.NO_BACKUP
    back_up(60)
    plan = context.plan()
    assert context.run(plan, tmp_path / "yes")[0] is Ending.CANCELLED
    back_up(7200)
    assert (context.confirm_all(plan, tmp_path / "old")[0].code, context.changes) == (Refusal.NO_BACKUP, [])
    back_up(60)
    assert context.confirm_all(plan, tmp_path)[0].ending is Ending.DONE


@pytest.mark.parametrize(("quota", "prompts"), [(12, False), (11, True)])
def test_disarming_the_alarm_prompts_only_if_a_database_is_above_90_percent_of_the_quota(
    quota, prompts, tmp_path
):
    context = FakeFragmentedCluster("nospace")
    context.change_status(3, quota=quota * MIB)
    finished, user = context.confirm_all(context.plan(), tmp_path)
    assert finished.ending is Ending.DONE
    assert any(question.step == "disarm" for question in user.questions) is prompts


@pytest.mark.parametrize(("version", "command"), [("3.5.6", "etcdctl del"), ("3.5.7", "oc delete events")])
def test_nospace_repair_that_frees_too_little_fails_and_the_next_plan_uses_a_newer_revision(
    version, command, tmp_path
):
    context = FakeFragmentedCluster("nospace")
    context.change_status(*ALL, quota=10 * MIB, version=version)
    first = context.plan()
    finished, user = context.confirm_all(first, tmp_path)
    assert (finished.ending, finished.code) == (Ending.FAILED, Refusal.DATABASE_FULL)
    assert command in finished.message and not any(
        UserChoice.RETRY in item.choices for item in user.questions
    )
    record = Journal(tmp_path).read_run(first.id)
    assert not record.is_resumable and not record.is_retriable
    context.change_status(*ALL, revision=first.decision.revision + 1)
    assert context.plan().decision.revision == first.decision.revision + 1
