"""Runs of a defragmentation and of the NOSPACE repair: by either way, with unknown outcomes, and refused."""

from __future__ import annotations

import io
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from etcdtui.cli.runs.headless import Console
from etcdtui.errors import NotAllowed
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.backups.locations import HERE, LocationView
from etcdtui.model.cluster.platform import ApiFacts, NodeFacts, NodeUpdate, OperatorFacts
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.problems import Fault, Problem
from etcdtui.model.readings import Reading
from etcdtui.openshift.etcd_pod import exec_words, is_exec
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import resume
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.states import Choice, Ending
from etcdtui.refusals import Refusal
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
            healthy(hosts=tuple(host(n, reach=Reach.SSH if n in ssh else Reach.API) for n in ALL))
        )
        self.kind, self.jobs, self.host = kind, FakeJobs(), self.runners["masternode2"]
        self.access = ClientAccess() if 2 in ssh else ClientAccess(sudo=exec_words("etcd-masternode2"))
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

    def etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode2", self.access

    def open_host(self, host: str) -> Reach:
        assert self.kind != "nospace", "no pod can be stored under the alarm"
        return Reach.DEBUG_POD

    def plan(self) -> Procedure:
        return plan_of(REQUESTS[self.kind], self)

    def run(self, made: Procedure, folder: Path) -> tuple[Ending, list[str]]:
        """As with --yes; returns the ending and the printed lines."""
        out = io.StringIO()
        console = Console(made, yes=True, out=out)
        finished, _ = run(
            replace(made, lockless=True), Journal(folder), world=self, jobs=self.jobs, human=console
        )
        return finished.ending, out.getvalue().splitlines()

    def confirm_all(self, made: Procedure, folder: Path) -> tuple[Finished, Confirmer]:
        """As a person who types every phrase."""
        return run(
            replace(made, lockless=True), Journal(folder), world=self, jobs=self.jobs, human=Confirmer()
        )

    @property
    def changes(self) -> list[str]:
        commands = (*self.host.ran, *(one.job.argv for one in self.jobs.lying.values()))
        return [
            w for argv in commands for w in argv if w in {"compaction", "defrag", "move-leader", "disarm"}
        ]


@pytest.fixture(autouse=True)
def _settle_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdtui.procedures.repair.nospace_checks.QUIET", 0.0)


@pytest.mark.parametrize("kind", REQUESTS)
def test_through_the_api_every_command_runs_in_the_etcd_pod_and_sizes_fall(kind: str, tmp_path: Path) -> None:
    world = World(kind)
    ending, lines = world.run(world.plan(), tmp_path)
    assert ending is Ending.DONE and lines[-1].count("100M → 10M") == 3
    assert world.jobs.begun == [] and all(map(is_exec, world.host.ran))


def test_a_defragmentation_through_the_api_locks_and_outlasts_etcdctl() -> None:
    made = World("defragment").plan()
    step = made.step("defragment a2")
    assert made.locks and "--command-timeout=1800s" in step.argv and step.action.timeout > 1800


def test_nospace_without_ssh_says_in_plan_and_question_that_backup_and_lock_are_missing(
    tmp_path: Path,
) -> None:
    world = World("nospace")
    made = world.plan()
    assert made.steps[0].key == "compact" and not made.locks
    for told in map(dict, (made.summary, made.steps[0].gate.facts)):
        assert told["Backup"].startswith("none: it needs SSH") and told["Lock"].startswith("none")
    world.run(made, tmp_path)
    assert not resume(Journal(tmp_path).read(made.id)).locks


@pytest.mark.parametrize("number", ALL)
def test_nospace_with_ssh_to_one_host_backs_up_there_and_locks(number: int) -> None:
    made = World("nospace", ssh=(number,)).plan()
    assert (made.steps[0].key, made.steps[0].host, made.locks) == ("take", f"masternode{number}", True)


@pytest.mark.parametrize("ssh", [(), ALL], ids=["api", "ssh"])
def test_a_failed_defragmentation_is_followed_by_nothing(ssh: tuple[int, ...], tmp_path: Path) -> None:
    world = World("defragment", ssh)
    world.jobs.status = 1
    world.host.on("defrag", status=1, err="context deadline exceeded")
    ending, lines = world.run(world.plan(), tmp_path)
    assert (ending, world.changes) == (Ending.FAILED, ["defrag"])
    assert lines[-1].startswith("failed") and lines[-1].endswith("No member is known to be defragmented.")


@pytest.mark.parametrize("kind", REQUESTS)
def test_a_run_whose_exec_is_cut_stops_and_resumes_once_the_member_responds(
    kind: str, tmp_path: Path
) -> None:
    world = World(kind)
    made = world.plan()
    world.host.on("defrag", URLS[3], raises=dropped())
    ending, lines = world.run(made, tmp_path)
    assert ending is Ending.STOPPED and lines[-1].endswith("Defragmented: masternode2 (1 of 3).")
    assert "move-leader" not in world.changes

    responding, again = world.shown, resume(Journal(tmp_path).read(made.id))
    world.host.ran.clear()
    world.let_defragment()
    world.lose(3)
    assert (world.run(again, tmp_path)[0], world.changes) == (Ending.STOPPED, [])
    world.shown = responding
    assert world.run(again, tmp_path)[0] is Ending.DONE
    assert world.changes[:3] == ["defrag", "move-leader", "defrag"]


def test_a_compaction_found_done_is_awaited_while_pages_are_freed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("etcdtui.procedures.repair.nospace_checks.QUIET", 1.0)  # this clock stands still
    world = World("nospace")
    world.host.on("get", status=1, err="required revision has been compacted")
    made = world.plan()
    _, lines = world.run(replace(made, steps=tuple(limit_patience(s, 0) for s in made.steps)), tmp_path)
    assert world.changes == [] and "The members free pages." in lines[-1]


def test_defrag_by_a_reader_without_exec_names_that_right() -> None:
    problem = Problem(Fault.RIGHTS, "ann lacks the right to get pods/exec.", "Ask an administrator.")
    hosts = tuple(host(n, reach=Reach.API, link=Reading(problem=problem)) for n in ALL)
    with pytest.raises(NotAllowed, match="get pods/exec") as refusal:
        plan_of(DefragmentRequest(), FakeWorld(ClusterView("prod", NOW, hosts=hosts)))
    assert refusal.value.hint == problem.hint


TROUBLES = {
    "masternode3 is down": lambda world: world.lose(3),
    "it leads": lambda world: world.change(*ALL, leader_id=0xA2),
    "not raised any more": lambda world: world.change(*ALL, errors=()),
    "disarms all at once": lambda world: world.change(*ALL, errors=(*NOSPACE, "memberID:162 alarm:CORRUPT ")),
    "Too little was freed": lambda world: world.change(3, quota=100 * MIB),
    "is being updated": lambda world: world.tell_api(update(2)),
    "does not tell the size": lambda world: world.lose(3),
}
REFUSALS = [
    ("defragment", "check", "masternode3 is down"),
    *((kind, "lead a1", "masternode3 is down") for kind in REQUESTS),
    *((kind, "defragment a2", why) for kind in REQUESTS for why in ("masternode3 is down", "it leads")),
    *(("defragment", key, "is being updated") for key in ("check", "lead a1", "defragment a2")),
    ("nospace", "compact", "masternode3 is down"),
    ("nospace", "compact", "not raised any more"),
    ("nospace", "disarm", "disarms all at once"),
    ("nospace", "disarm", "Too little was freed"),
    ("nospace", "disarm", "does not tell the size"),
]


@pytest.mark.parametrize("ssh", [(), ALL], ids=["api", "ssh"])
@pytest.mark.parametrize(("kind", "key", "why"), REFUSALS)
def test_a_step_after_a_change_since_its_plan_is_refused_and_runs_nothing(
    kind: str, key: str, why: str, ssh: tuple[int, ...], tmp_path: Path
) -> None:
    world = World(kind, ssh)
    made = world.plan()
    TROUBLES[why](world)
    ending, lines = world.run(replace(made, steps=(made.step(key),)), tmp_path)
    assert (ending, world.changes) == (Ending.REFUSED, []) and why in lines[-1]


@pytest.mark.parametrize("kind", REQUESTS)
def test_every_precheck_is_the_only_one_that_refuses_in_some_case_above(kind: str) -> None:
    """So none can be dropped, or added without a case, unnoticed."""
    made, alone = World(kind).plan(), set()
    for key, why in (case[1:] for case in REFUSALS if case[0] == kind):
        world = World(kind)
        TROUBLES[why](world)
        refusing = [n for n, check in enumerate(made.step(key).prechecks) if not check(world).allowed]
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
    world = World("nospace")
    world.tell_api(facts)
    plan = world.plan()
    assert "Caution" in dict(plan.summary)
    assert world.run(plan, tmp_path)[0] is Ending.DONE


@DISTURBANCES
def test_defrag_during_a_disturbance_runs_after_typing_but_not_with_yes(facts, code, tmp_path):
    world = World("defragment")
    world.tell_api(facts)
    plan = world.plan()
    assert [risk.key for risk in plan.decided.accept] == [code]
    ending, lines = world.run(plan, tmp_path / "yes")
    assert (ending, world.changes) == (Ending.CANCELLED, [])
    assert lines[-1].endswith("type :defrag in the dashboard.")
    assert world.confirm_all(plan, tmp_path)[0].ending is Ending.DONE
    assert resume(Journal(tmp_path).read(plan.id)).decided.accept == plan.decided.accept


@pytest.mark.parametrize(
    ("change", "code"),
    [
        (lambda world: world.tell_api(update(2, 3)), Refusal.UPDATE_RUNNING),
        (lambda world: world.tell_api(update(2, deleting=True)), Refusal.NODE_DELETING),
        (lambda world: world.lose(2), Refusal.QUORUM_AT_RISK),
    ],
)
def test_accepted_update_lets_nothing_else_pass(change, code, tmp_path):
    world = World("defragment")
    world.tell_api(update(2))
    plan = world.plan()
    change(world)
    finished, _ = world.confirm_all(plan, tmp_path)
    assert (finished.code, world.changes) == (code, [])


def test_defective_version_is_defragmented_after_a_fresh_backup_and_typing(tmp_path):
    world = World("defragment")
    world.change(*ALL, version="3.5.4")

    def back_up(age):
        world.shown = replace(
            world.shown, places=(LocationView(HERE, Reading((make_verified_backup(age),), NOW)),)
        )

    with pytest.raises(NotAllowed) as refusal:
        world.plan()
    assert refusal.value.code is Refusal.NO_BACKUP
    back_up(60)
    plan = world.plan()
    assert world.run(plan, tmp_path / "yes")[0] is Ending.CANCELLED
    back_up(7200)
    assert (world.confirm_all(plan, tmp_path / "old")[0].code, world.changes) == (Refusal.NO_BACKUP, [])
    back_up(60)
    assert world.confirm_all(plan, tmp_path)[0].ending is Ending.DONE


@pytest.mark.parametrize(("quota", "asked"), [(12, False), (11, True)])
def test_disarm_asks_only_above_nine_tenths_of_the_quota(quota, asked, tmp_path):
    world = World("nospace")
    world.change(3, quota=quota * MIB)
    finished, human = world.confirm_all(world.plan(), tmp_path)
    assert finished.ending is Ending.DONE
    assert any(question.step == "disarm" for question in human.questions) is asked


@pytest.mark.parametrize(("version", "command"), [("3.5.6", "etcdctl del"), ("3.5.7", "oc delete events")])
def test_run_that_frees_too_little_ends_and_the_next_compacts_the_deletions(version, command, tmp_path):
    world = World("nospace")
    world.change(*ALL, quota=10 * MIB, version=version)
    first = world.plan()
    finished, human = world.confirm_all(first, tmp_path)
    assert (finished.ending, finished.code) == (Ending.FAILED, Refusal.DATABASE_FULL)
    assert command in finished.sentence and not any(Choice.RETRY in one.choices for one in human.questions)
    record = Journal(tmp_path).read(first.id)
    assert not record.resumable and not record.retriable
    world.change(*ALL, revision=first.decided.revision + 1)
    assert world.plan().decided.revision == first.decided.revision + 1
