"""Runs that name the cluster and a host by the address that was given to --ssh."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.config.clusters import make_config_from_ssh
from etcdtui.config.operator_process import OperatorProcess
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures import registry
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.journal.reader import read_record
from etcdtui.procedures.journal.renaming import HOST_FIELDS, rename_host
from etcdtui.procedures.journal.renaming_journal import RenamingJournal
from etcdtui.procedures.journal.writer import Journal
from tests.support.clusters.views import NOW, make_healthy_view, make_host_view
from tests.support.records import RELEASED, make_record, read_released_headers, serialize_decision

ADDRESS, NODE, OWN_NAME = "192.168.50.11", "masternode2", "prod.example.com"
RUNS = [read_record(path) for path in sorted(RELEASED.glob("runs-*/*.jsonl"))]
PLANS = [
    make_record(h["procedure"], h["parameters"])
    for release in ("0.4.0", "0.5.0")
    for h in read_released_headers(release)
]


def make_journal(directory, address=ADDRESS):
    view = make_healthy_view(name=OWN_NAME, hosts=(make_host_view(2, former_name=address),))
    config = make_config_from_ssh(address).get_cluster(None)
    return RenamingJournal(
        directory, SimpleNamespace(config=config, view=lambda: view, fix_host_names=Mock())
    )


def name_by_address(value, field=""):
    if isinstance(value, dict):
        return {key: name_by_address(inner, key) for key, inner in value.items()}
    if isinstance(value, list):
        return [name_by_address(inner, field) for inner in value]
    is_renamed = (field in HOST_FIELDS and value == NODE) or (field == "cluster" and isinstance(value, str))
    return ADDRESS if is_renamed else value


def plan_by_address(run):
    """Return the run's plan as it is for a user who knows the second node by its address."""
    parameters = name_by_address(serialize_decision(registry.read_decision(run, object)))
    return registry.build_from_parameters(run.kind, run.id, ADDRESS, parameters)


@pytest.fixture
def restore():
    return plan_by_address([run for run in RUNS if run.kind == "restore"][-1])


@pytest.mark.parametrize("run", RUNS + PLANS, ids=lambda run: run.kind)
def test_run_recorded_by_address_is_rebuilt_with_the_same_commands_under_the_own_name(run, tmp_path):
    Journal(tmp_path).import_run(plan_by_address(run), (), NOW)
    resumed = registry.rebuild_for_resume(rename_host(Journal(tmp_path).read_run(run.id), ADDRESS, NODE))
    expected = registry.load_builder(run.kind)(run.id, ADDRESS, registry.read_decision(run, object))
    assert [(s.key, s.host, s.argv) for s in resumed.steps] == [
        (s.key, s.host, s.argv) for s in expected.steps
    ]


def test_resumed_run_has_the_own_names_while_its_file_keeps_the_address(restore, tmp_path):
    writer, _ = Journal(tmp_path).open_run(restore, NOW)
    writer.write(NOW, "lock", hosts=[ADDRESS, "masternode3"])
    writer.write(NOW, "accepted", values={"unreadable_hosts": f"masternode3 {ADDRESS}"})
    writer.close()
    journal = make_journal(tmp_path)
    resumed = registry.rebuild_for_resume(journal.read_run(restore.id))
    assert resumed.decision.cluster_label == OWN_NAME
    writer, _ = journal.open_run(resumed, NOW)
    writer.write(NOW, "state", f"aside {NODE}", state="done", facts={})
    writer.close()
    history = build_history(journal.read_run(restore.id).entries)
    assert history.locked_hosts == {NODE, "masternode3"}
    assert history.accepted == {"unreadable_hosts": f"masternode3 {NODE}"}
    assert list(history.steps) == [f"aside {NODE}"]
    assert list(build_history(read_record(writer.path).entries).steps) == [f"aside {ADDRESS}"]


def test_plan_from_before_a_host_was_renamed_is_refused(restore, tmp_path):
    with pytest.raises(NotAllowed) as refusal:
        make_journal(tmp_path).open_run(restore, NOW)
    assert refusal.value.code is Refusal.STATE_CHANGED and not Journal(tmp_path).list_runs()


def test_restore_that_is_imported_for_an_undo_keeps_its_owner(tmp_path):
    journal, owner = make_journal(tmp_path), OperatorProcess("kim", "laptop", 1)
    journal.import_run(registry.rebuild_procedure(RUNS[0]), (), NOW, owner)
    assert [run.who for run in journal.list_runs(ADDRESS)] == [owner]


def test_clusters_with_the_same_own_name_share_no_runs(tmp_path):
    journal = make_journal(tmp_path)
    plan = replace(registry.rebuild_procedure(RUNS[0]), cluster=OWN_NAME)
    journal.open_run(plan, NOW)[0].close()
    journal.import_run(replace(plan, id="taken-over"), (), NOW)
    assert [run.cluster_label for run in journal.list_runs(ADDRESS)] == [OWN_NAME] * 2
    assert not make_journal(tmp_path, "10.0.0.1").list_runs("10.0.0.1")
    assert not Journal(tmp_path).list_runs(OWN_NAME)
