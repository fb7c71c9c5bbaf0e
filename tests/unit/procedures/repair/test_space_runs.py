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
from tests.procedures import FakeJobs, FakeWorld, dropped, limit_patience, plan_of, run
from tests.support.prechecks.routine import make_verified_backup
from tests.support.prechecks.scene import Confirmer
from tests.views import MIB, NOW, api, endpoint, gone, healthy, host, status

ALL = (1, 2, 3)
NOSPACE = ("memberID:161 alarm:NOSPACE ",)
REQUESTS = {"defragment": DefragmentRequest(), "nospace": NospaceRequest()}
URLS = {n: f"--endpoints={endpoint(n).url}" for n in ALL}


def update(*nodes: int, state: NodeUpdate = NodeUpdate.RUNNING, deleting: bool = False) -> Reading[ApiFacts]:
    return api(
        nodes=tuple(NodeFacts(f"masternode{n}", "", True, update=state, deleting=deleting) for n in nodes)
    )


class World(FakeWorld):
    """Fragmented members that obey etcdctl. SSH reaches the hosts ``ssh``, the API the others."""

    def __init__(self, kind: str, ssh: tuple[int, ...] = ()) -> None:
        super().__init__(
            healthy(
                hosts=tuple(
                    host(n, access_method=AccessMethod.SSH if n in ssh else AccessMethod.API) for n in ALL
                )
            )
        )
        self.kind, self.jobs, self.host = kind, FakeJobs(), self.runners["masternode2"]
        self.access = ClientAccess() if 2 in ssh else ClientAccess(sudo=build_exec_prefix("etcd-masternode2"))
        self.change(*ALL, db_size=100 * MIB, db_in_use=10 * MIB, errors=NOSPACE * (kind == "nospace"))
        for verb in ("get", "compaction", "put", "del"):
            self.host.on(verb)
        self.host.on("move-leader", does=partial(self.change, *ALL, leader_id=0xA2))
        self.host.on("disarm", does=partial(self.change, *ALL, errors=()))
        self.let_defragment()

    def let_defragment(self) -> None:
        for n in ALL:
            self.host.on("defrag", URLS[n], does=partial(self.change, n, db_size=10 * MIB))

    def change(self, *members: int, **changes: object) -> None:
        endpoints = list(self.shown.endpoints)
        for n in members:
            told = replace(endpoints[n - 1].status.value or status(n), **changes)
            endpoints[n - 1] = endpoint(n, status=Reading(told, NOW - 0.5))
        self.shown = replace(self.shown, endpoints=tuple(endpoints))

    def tell_api(self, facts: Reading[ApiFacts]) -> None:
        self.shown = replace(self.shown, api=facts)

    def lose(self, n: int) -> None:
        endpoints = self.shown.endpoints
        self.shown = replace(self.shown, endpoints=(*endpoints[: n - 1], gone(n), *endpoints[n:]))

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode2", self.access

    def open_host(self, host: str) -> AccessMethod:
        assert self.kind != "nospace", "no pod can be stored under the alarm"
        return AccessMethod.DEBUG_POD

    def plan(self) -> Procedure:
        return plan_of(REQUESTS[self.kind], self)

    def run(self, made: Procedure, folder: Path) -> tuple[Ending, list[str]]:
        """Run the plan as with --yes. Return the ending and the printed lines."""
        out = io.StringIO()
        console = Console(made, yes=True, out=out)
        finished, _ = run(
            replace(made, lockless=True), Journal(folder), context=self, jobs=self.jobs, human=console
        )
        return finished.ending, out.getvalue().splitlines()

    def confirm_all(self, made: Procedure, folder: Path) -> tuple[Finished, Confirmer]:
        """Run the plan as a user who types every phrase."""
        return run(
            replace(made, lockless=True), Journal(folder), context=self, jobs=self.jobs, human=Confirmer()
        )

    @property
    def changes(self) -> list[str]:
        commands = (*self.host.ran, *(one.job.argv for one in self.jobs.lying.values()))
        return [
            w for argv in commands for w in argv if w in {"compaction", "defrag", "move-leader", "disarm"}
        ]


@pytest.fixture(autouse=True)
def _settle_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdtui.procedures.repair.nospace_checks.COMPACTION_SETTLE_SECONDS", 0.0)


@pytest.mark.parametrize("kind", REQUESTS)
def test_through_the_api_every_command_runs_in_the_etcd_pod_and_sizes_fall(kind: str, tmp_path: Path) -> None:
    context = World(kind)
    ending, lines = context.run(context.plan(), tmp_path)
    assert ending is Ending.DONE and lines[-1].count("100M → 10M") == 3
    assert context.jobs.begun == [] and all(map(has_exec_prefix, context.host.ran))


def test_a_defragmentation_through_the_api_locks_and_outlasts_etcdctl() -> None:
    made = World("defragment").plan()
    step = made.get_step("defragment a2")
    assert made.needs_locks and "--command-timeout=1800s" in step.argv and step.action.timeout > 1800


def test_nospace_without_ssh_says_in_plan_and_question_that_backup_and_lock_are_missing(
    tmp_path: Path,
) -> None:
    context = World("nospace")
    made = context.plan()
    assert made.steps[0].key == "compact" and not made.needs_locks
    for told in map(dict, (made.summary, made.steps[0].gate.facts)):
        assert told["Backup"].startswith("none: it needs SSH") and told["Lock"].startswith("none")
    context.run(made, tmp_path)
    assert not rebuild_for_resume(Journal(tmp_path).read_run(made.id)).needs_locks


@pytest.mark.parametrize("number", ALL)
def test_nospace_with_ssh_to_one_host_backs_up_there_and_locks(number: int) -> None:
    made = World("nospace", ssh=(number,)).plan()
    assert (made.steps[0].key, made.steps[0].host, made.needs_locks) == ("take", f"masternode{number}", True)


@pytest.mark.parametrize("ssh", [(), ALL], ids=["api", "ssh"])
def test_a_failed_defragmentation_is_followed_by_nothing(ssh: tuple[int, ...], tmp_path: Path) -> None:
    context = World("defragment", ssh)
    context.jobs.status = 1
    context.host.on("defrag", status=1, err="context deadline exceeded")
    ending, lines = context.run(context.plan(), tmp_path)
    assert (ending, context.changes) == (Ending.FAILED, ["defrag"])
    assert lines[-1].startswith("failed") and lines[-1].endswith(
        "No member is known to have been defragmented."
    )


@pytest.mark.parametrize("kind", REQUESTS)
def test_a_run_whose_exec_is_cut_stops_and_resumes_once_the_member_responds(
    kind: str, tmp_path: Path
) -> None:
    context = World(kind)
    made = context.plan()
    context.host.on("defrag", URLS[3], raises=dropped())
    ending, lines = context.run(made, tmp_path)
    assert ending is Ending.STOPPED and lines[-1].endswith("Defragmented: masternode2 (1 of 3).")
    assert "move-leader" not in context.changes

    responding, again = context.shown, rebuild_for_resume(Journal(tmp_path).read_run(made.id))
    context.host.ran.clear()
    context.let_defragment()
    context.lose(3)
    assert (context.run(again, tmp_path)[0], context.changes) == (Ending.STOPPED, [])
    context.shown = responding
    assert context.run(again, tmp_path)[0] is Ending.DONE
    assert context.changes[:3] == ["defrag", "move-leader", "defrag"]


def test_a_compaction_found_done_is_awaited_while_pages_are_freed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "etcdtui.procedures.repair.nospace_checks.COMPACTION_SETTLE_SECONDS", 1.0
    )  # this clock stands still
    context = World("nospace")
    context.host.on("get", status=1, err="required revision has been compacted")
    made = context.plan()
    _, lines = context.run(replace(made, steps=tuple(limit_patience(s, 0) for s in made.steps)), tmp_path)
    assert context.changes == [] and "The members are still freeing pages." in lines[-1]


def test_defrag_by_a_reader_without_exec_names_that_right() -> None:
    problem = Problem(Fault.PERMISSION, "ann lacks the right to get pods/exec.", "Ask an administrator.")
    hosts = tuple(host(n, access_method=AccessMethod.API, link=Reading(problem=problem)) for n in ALL)
    with pytest.raises(NotAllowed, match="get pods/exec") as refusal:
        plan_of(DefragmentRequest(), FakeWorld(ClusterView("prod", NOW, hosts=hosts)))
    assert refusal.value.hint == problem.hint


TROUBLES = {
    "masternode3 is down": lambda context: context.lose(3),
    "is the leader": lambda context: context.change(*ALL, leader_id=0xA2),
    "no longer raised": lambda context: context.change(*ALL, errors=()),
    "clears all alarms at once": lambda context: context.change(
        *ALL, errors=(*NOSPACE, "memberID:162 alarm:CORRUPT ")
    ),
    "Not enough space was freed": lambda context: context.change(3, quota=100 * MIB),
    "is being updated": lambda context: context.tell_api(update(2)),
    "not reporting its database size": lambda context: context.lose(3),
}
REFUSALS = [
    ("defragment", "check", "masternode3 is down"),
    *((kind, "lead a1", "masternode3 is down") for kind in REQUESTS),
    *((kind, "defragment a2", why) for kind in REQUESTS for why in ("masternode3 is down", "is the leader")),
    *(("defragment", key, "is being updated") for key in ("check", "lead a1", "defragment a2")),
    ("nospace", "compact", "masternode3 is down"),
    ("nospace", "compact", "no longer raised"),
    ("nospace", "disarm", "clears all alarms at once"),
    ("nospace", "disarm", "Not enough space was freed"),
    ("nospace", "disarm", "not reporting its database size"),
]


@pytest.mark.parametrize("ssh", [(), ALL], ids=["api", "ssh"])
@pytest.mark.parametrize(("kind", "key", "why"), REFUSALS)
def test_a_step_after_a_change_since_its_plan_is_refused_and_runs_nothing(
    kind: str, key: str, why: str, ssh: tuple[int, ...], tmp_path: Path
) -> None:
    context = World(kind, ssh)
    made = context.plan()
    TROUBLES[why](context)
    ending, lines = context.run(replace(made, steps=(made.get_step(key),)), tmp_path)
    assert (ending, context.changes) == (Ending.REFUSED, []) and why in lines[-1]


@pytest.mark.parametrize("kind", REQUESTS)
def test_every_precheck_is_the_only_one_that_refuses_in_some_case_above(kind: str) -> None:
    """This way, a precheck cannot be dropped, or added without a test case, unnoticed."""
    made, alone = World(kind).plan(), set()
    for key, why in (case[1:] for case in REFUSALS if case[0] == kind):
        context = World(kind)
        TROUBLES[why](context)
        refusing = [n for n, check in enumerate(made.get_step(key).prechecks) if not check(context).allowed]
        alone.add((key.split()[0], *refusing))
    assert alone == {(step.key.split()[0], n) for step in made.steps for n in range(len(step.prechecks))}


DISTURBANCES = pytest.mark.parametrize(
    ("facts", "code"),
    [
        (api(operators=(OperatorFacts("etcd", True, True, False),)), Refusal.ROLLOUT_RUNNING),
        (update(2), Refusal.UPDATE_RUNNING),
        (update(2, state=NodeUpdate.FAILED), Refusal.UPDATE_RUNNING),
        (update(2, deleting=True), Refusal.NODE_DELETING),
    ],
)


@DISTURBANCES
def test_disturbance_only_warns_under_nospace(facts, code, tmp_path):
    context = World("nospace")
    context.tell_api(facts)
    plan = context.plan()
    assert "Caution" in dict(plan.summary)
    assert context.run(plan, tmp_path)[0] is Ending.DONE


@DISTURBANCES
def test_defrag_during_a_disturbance_runs_after_typing_but_not_with_yes(facts, code, tmp_path):
    context = World("defragment")
    context.tell_api(facts)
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
        (lambda context: context.tell_api(update(2, 3)), Refusal.UPDATE_RUNNING),
        (lambda context: context.tell_api(update(2, deleting=True)), Refusal.NODE_DELETING),
        (lambda context: context.lose(2), Refusal.QUORUM_AT_RISK),
    ],
)
def test_accepted_update_lets_nothing_else_pass(change, code, tmp_path):
    context = World("defragment")
    context.tell_api(update(2))
    plan = context.plan()
    change(context)
    finished, _ = context.confirm_all(plan, tmp_path)
    assert (finished.code, context.changes) == (code, [])


def test_defective_version_is_defragmented_after_a_fresh_backup_and_typing(tmp_path):
    context = World("defragment")
    context.change(*ALL, version="3.5.4")

    def back_up(age):
        context.shown = replace(
            context.shown,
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


@pytest.mark.parametrize(("quota", "asked"), [(12, False), (11, True)])
def test_disarm_asks_only_above_nine_tenths_of_the_quota(quota, asked, tmp_path):
    context = World("nospace")
    context.change(3, quota=quota * MIB)
    finished, human = context.confirm_all(context.plan(), tmp_path)
    assert finished.ending is Ending.DONE
    assert any(question.step == "disarm" for question in human.questions) is asked


@pytest.mark.parametrize(("version", "command"), [("3.5.6", "etcdctl del"), ("3.5.7", "oc delete events")])
def test_run_that_frees_too_little_ends_and_the_next_compacts_the_deletions(version, command, tmp_path):
    context = World("nospace")
    context.change(*ALL, quota=10 * MIB, version=version)
    first = context.plan()
    finished, human = context.confirm_all(first, tmp_path)
    assert (finished.ending, finished.code) == (Ending.FAILED, Refusal.DATABASE_FULL)
    assert command in finished.message and not any(UserChoice.RETRY in one.choices for one in human.questions)
    record = Journal(tmp_path).read_run(first.id)
    assert not record.is_resumable and not record.is_retriable
    context.change(*ALL, revision=first.decision.revision + 1)
    assert context.plan().decision.revision == first.decision.revision + 1
