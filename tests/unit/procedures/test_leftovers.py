"""Old data in etcd's directory is reported and moved out, because a manual restore needs it empty."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.openshift.paths import Layout
from etcdtui.procedures import leftover_data
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from tests.procedures import FakeWorld, go, run
from tests.support.records import rebuild_from_record
from tests.views import api, healthy, host

OLD = "member-replaced-2026-09-01_120000"


def having(*names: str, **changes: object) -> ClusterView:
    """Return a view in which masternode2 has these files in its data directory."""
    facts = host(2).facts
    assert isinstance(facts.value, HostFacts)
    told = replace(facts.value, data_directory="/var/lib/etcd", leftover_files=names, **changes)  # type: ignore[arg-type]
    return healthy(hosts=(host(1), host(2, facts=replace(facts, value=told)), host(3)))


def sentences(view: ClusterView) -> list[tuple[str, str, str]]:
    found = (one for one in collect_findings(view, assess_cluster_health(view)) if "leftovers" in one.key)
    return [(one.summary, one.evidence, one.next_step) for one in found]


def test_it_is_named_with_its_reason_and_the_command() -> None:
    ((sentence, evidence, step),) = sentences(having(OLD))
    assert sentence == ("masternode2: old data in etcd's directory would break a restore.")
    assert f"/var/lib/etcd/{OLD}" in evidence and step == "Move it out: :leftovers"


def test_on_a_mount_of_its_own_it_is_deleted_by_hand() -> None:
    ((_, _, step),) = sentences(having(OLD, data_is_mount_point=True))
    assert step.endswith(f": sudo rm -r -- /var/lib/etcd/{OLD}")


def test_nothing_is_said_where_it_harms_nothing() -> None:
    assert not sentences(having())
    assert not sentences(replace(having(OLD), api=api(version="4.23.1")))
    lock = Lock("restore-1", "me@here", "Restore", "prod", 10.0, 1.0)
    assert not sentences(having(OLD, lock=lock)), "a restore that runs may have put it there"
    assert sentences(having(OLD, lock=replace(lock, end_reason="it has ended")))


@pytest.fixture
def world(tmp_path: Path) -> FakeWorld:
    made = FakeWorld(having(OLD, ".half", "member-restore-1", "member-backup"))
    made.runners = {f"masternode{n}": LocalRunner(f"masternode{n}") for n in (1, 2, 3)}  # type: ignore[misc]
    return made


def planned(context: FakeWorld, root: Path) -> Procedure:
    layout = Layout(root=str(root), sudo=())
    made = leftover_data.plan_leftover_move(context.view(), lambda name: layout, procedure_id="leftovers-1")
    return replace(made, lockless=True)


def test_it_is_renamed_as_if_it_had_been_kept_there_from_the_start(world: FakeWorld, tmp_path: Path) -> None:
    data = tmp_path / "host/var/lib/etcd"
    for name in ("member", OLD, ".half", "member-restore-1", "member-backup"):
        (data / name).mkdir(parents=True)
        (data / name / "of").write_text(name)
    made = planned(world, tmp_path / "host")
    again = rebuild_from_record(made)
    assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in made.steps]
    finished, human = run(made, Journal(tmp_path / "journal"), go(), context=world)
    assert finished.ending is Ending.DONE, (finished.message, human.events)
    assert [path.name for path in data.iterdir()] == ["member"]
    for name, kept in (
        (OLD, "etcd-replaced-2026-09-01_120000"),
        (".half", "etcd-leftover-half"),
        ("member-restore-1", "etcd-restore-1"),
        ("member-backup", "etcd-leftover-member-backup"),  # cluster-restore.sh writes to etcd-backup
    ):
        assert (data.parent / kept / "of").read_text() == name


def test_nothing_is_written_over(world: FakeWorld, tmp_path: Path) -> None:
    data = tmp_path / "var/lib/etcd"
    for folder in (data / OLD, data / "member-restore-1", data.parent / "etcd-restore-1"):
        folder.mkdir(parents=True)
        (folder / "of").write_text(str(folder))
    made = planned(world, tmp_path)
    finished, _ = run(made, Journal(tmp_path / "journal"), go(), UserAnswer(UserChoice.STOP), context=world)
    assert finished.ending is Ending.FAILED and "etcd-restore-1 already exists" in finished.message
    assert (data / "member-restore-1/of").exists() and (data.parent / "etcd-restore-1/of").exists()


@pytest.mark.parametrize(
    ("view", "said"),
    [
        (having(), "No old data was found in etcd's directory on masternode1, masternode2 and masternode3."),
        (having(OLD, data_is_mount_point=True), "is a separate mount"),
    ],
)
def test_what_cannot_be_done_is_refused(view: ClusterView, said: str) -> None:
    with pytest.raises(NotAllowed, match=said):
        leftover_data.plan_leftover_move(view, lambda name: Layout(), procedure_id="leftovers-1")
