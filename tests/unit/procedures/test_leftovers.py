"""Old data in etcd's directory is reported and moved out, because a manual restore needs it empty."""

import socket
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.health_rules import assess_cluster_health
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
from tests.support.clusters.views import make_api_reading, make_healthy_view, make_host_view
from tests.support.procedures.fakes import FakeContext, answer_proceed, run_procedure
from tests.support.records import rebuild_from_record

OLD = "member-replaced-2026-09-01_120000"


def make_view_with_leftovers(*names: str, **changes: object) -> ClusterView:
    """Return a view in which masternode2 has these files in its data directory."""
    facts = make_host_view(2).facts
    assert isinstance(facts.value, HostFacts)
    host_facts = replace(facts.value, data_directory="/var/lib/etcd", leftover_files=names, **changes)  # type: ignore[arg-type]
    return make_healthy_view(
        hosts=(
            make_host_view(1),
            make_host_view(2, facts=replace(facts, value=host_facts)),
            make_host_view(3),
        )
    )


def list_leftover_findings(view: ClusterView) -> list[tuple[str, str, str]]:
    findings = (
        finding
        for finding in collect_findings(view, assess_cluster_health(view))
        if "leftovers" in finding.key
    )
    return [(finding.summary, finding.evidence_text, finding.next_step) for finding in findings]


def test_finding_names_the_leftover_data_its_risk_and_the_command_that_moves_it() -> None:
    ((message, evidence, step),) = list_leftover_findings(make_view_with_leftovers(OLD))
    assert message == ("masternode2: old data in etcd's directory would break a restore.")
    assert f"/var/lib/etcd/{OLD}" in evidence and step == "Move the old data out: :leftovers"


def test_leftover_on_a_separate_mount_must_be_deleted_manually() -> None:
    ((_, _, step),) = list_leftover_findings(make_view_with_leftovers(OLD, data_is_mount_point=True))
    assert step.endswith(f": sudo rm -r -- /var/lib/etcd/{OLD}")


def test_leftover_data_is_not_reported_on_newer_openshift_releases_or_during_a_restore() -> None:
    assert not list_leftover_findings(make_view_with_leftovers())
    assert not list_leftover_findings(
        replace(make_view_with_leftovers(OLD), api=make_api_reading(version="4.23.1"))
    )
    lock = Lock("restore-1", "me@here", "Restore", "prod", 10.0, 1.0)
    assert not list_leftover_findings(make_view_with_leftovers(OLD, lock=lock)), (
        "a restore that runs may have put it there"
    )
    assert list_leftover_findings(
        make_view_with_leftovers(OLD, lock=replace(lock, end_reason="it has ended"))
    )


@pytest.fixture
def cluster(tmp_path: Path) -> FakeContext:
    fake_context = FakeContext(
        make_view_with_leftovers(
            OLD, ".half", "member-restore-1", "member-backup", hostname=socket.gethostname()
        )
    )
    fake_context.runners = {f"masternode{n}": LocalRunner(f"masternode{n}") for n in (1, 2, 3)}  # type: ignore[misc]
    return fake_context


def plan_move(context: FakeContext, root: Path) -> Procedure:
    layout = Layout(root=str(root), sudo=())
    plan = leftover_data.plan_leftover_move(context.view(), lambda name: layout, procedure_id="leftovers-1")
    return replace(plan, lockless=True)


def test_leftovers_are_moved_next_to_the_data_directory_under_standard_names(
    cluster: FakeContext, tmp_path: Path
) -> None:
    data = tmp_path / "host/var/lib/etcd"
    for name in ("member", OLD, ".half", "member-restore-1", "member-backup"):
        (data / name).mkdir(parents=True)
        (data / name / "of").write_text(name)
    plan = plan_move(cluster, tmp_path / "host")
    again = rebuild_from_record(plan)
    assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in plan.steps]
    finished, user = run_procedure(plan, Journal(tmp_path / "journal"), answer_proceed(), context=cluster)
    assert finished.ending is Ending.DONE, (finished.message, user.events)
    assert [path.name for path in data.iterdir()] == ["member"]
    for name, kept in (
        (OLD, "etcd-replaced-2026-09-01_120000"),
        (".half", "etcd-leftover-half"),
        ("member-restore-1", "etcd-restore-1"),
        ("member-backup", "etcd-leftover-member-backup"),  # cluster-restore.sh writes to etcd-backup
    ):
        assert (data.parent / kept / "of").read_text() == name


def test_move_fails_instead_of_overwriting_an_existing_directory(
    cluster: FakeContext, tmp_path: Path
) -> None:
    data = tmp_path / "var/lib/etcd"
    for directory in (data / OLD, data / "member-restore-1", data.parent / "etcd-restore-1"):
        directory.mkdir(parents=True)
        (directory / "of").write_text(str(directory))
    plan = plan_move(cluster, tmp_path)
    finished, _ = run_procedure(
        plan, Journal(tmp_path / "journal"), answer_proceed(), UserAnswer(UserChoice.STOP), context=cluster
    )
    assert finished.ending is Ending.FAILED and "etcd-restore-1 already exists" in finished.message
    assert (data / "member-restore-1/of").exists() and (data.parent / "etcd-restore-1/of").exists()


@pytest.mark.parametrize(
    ("view", "expected"),
    [
        (
            make_view_with_leftovers(),
            "No old data was found in etcd's directory on masternode1, masternode2 and masternode3.",
        ),
        (make_view_with_leftovers(OLD, data_is_mount_point=True), "is a separate mount"),
    ],
)
def test_move_is_refused_without_leftovers_or_on_a_separate_mount(view: ClusterView, expected: str) -> None:
    with pytest.raises(NotAllowed, match=expected):
        leftover_data.plan_leftover_move(view, lambda name: Layout(), procedure_id="leftovers-1")
