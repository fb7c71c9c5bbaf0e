"""Runs that released versions recorded under a shared name are attributed only to their own cluster."""

import json
from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdtui import __version__
from etcdtui.cli import main
from etcdtui.cli.cluster import make_cluster
from etcdtui.config.clusters import ClusterConfig
from etcdtui.config.user import get_state_directory
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, save_inventory
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_journal
from etcdtui.procedures.service import Operations
from etcdtui.remote import background_jobs
from etcdtui.remote.background_jobs import Job
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext
from tests.support.procedures.released_records import RELEASED_HEADERS
from tests.support.waiting import WAIT_TIMEOUT

OWN_MEMBERS = make_healthy_view().members.value


def move_members(*, ids, addresses):
    def move(urls):
        return tuple(url.replace("192.168.50.", "192.0.2.") if addresses else url for url in urls)

    members = (
        replace(m, id=m.id + 1000 * ids, client_urls=move(m.client_urls), peer_urls=move(m.peer_urls))
        for m in OWN_MEMBERS.members
    )
    return MemberList(OWN_MEMBERS.cluster_id + ids, tuple(members))


def open_cluster(state, name, members, former_names=("cluster",), runner=None):
    view = replace(
        make_healthy_view(),
        members=replace(make_healthy_view().members, value=members) if members else Reading(),
    )
    context = FakeContext()
    cluster = SimpleNamespace(
        name=name,
        config=ClusterConfig(name, former_names=former_names),
        read_only=False,
        runner=lambda host: runner or context.runner(host),
        runtime=context.runtime,
        get_layout=context.get_layout,
        get_login_client=context.get_login_client,
        view=lambda: view,
        wait=lambda condition, timeout: view,
        now=lambda: view.now,
    )
    return Operations(cluster, state)


def write_run(state, header, *entries):
    (state / "journal").mkdir(parents=True, exist_ok=True)
    text = json.dumps(header).replace('"prod"', '"cluster"').replace('\\"prod\\"', '\\"cluster\\"')
    for number in (1, 2, 3):  # some records name the members' hosts instead
        text = text.replace(f"https://masternode{number}:", f"https://192.168.50.{9 + number}:")
    (state / "journal" / f"{header['id']}.jsonl").write_text("\n".join([text, *map(json.dumps, entries)]))
    return header["id"]


def find_header(kind):
    return next(h for h in RELEASED_HEADERS if h["procedure"] == kind)


def assert_refused(operations, run_id):
    assert not operations.list_runs() and not operations.list_interrupted_runs()
    with pytest.raises(NotAllowed) as refusal:
        operations.get_interruption(run_id)
    assert refusal.value.code is Refusal.OTHER_CLUSTER


@pytest.mark.parametrize("kind", ["replace", "repair", "defragment", "nospace", "leadership"])
def test_old_run_that_lists_members_can_be_resumed_only_on_the_cluster_with_those_members(kind, tmp_path):
    run_id = write_run(tmp_path, find_header(kind))
    assert_refused(open_cluster(tmp_path, "prod", None), run_id)
    assert_refused(open_cluster(tmp_path, "prod", OWN_MEMBERS, former_names=()), run_id)
    assert_refused(open_cluster(tmp_path, "test", move_members(ids=True, addresses=True)), run_id)
    assert [run.id for run in open_cluster(tmp_path, "prod", OWN_MEMBERS).list_interrupted_runs()] == [run_id]
    assert_refused(open_cluster(tmp_path, "test", move_members(ids=True, addresses=True)), run_id)


def test_old_backup_run_is_assigned_to_the_cluster_whose_host_has_its_background_job(tmp_path):
    job = Job("backup-1-take", str(tmp_path / "jobs"), ("true",))
    command = {"at": 1.0, "kind": "command", "step": "take", "host": "masternode2", "argv": ["true"]}
    run_id = write_run(tmp_path, find_header("backup"), command | {"job": job.id, "directory": job.directory})
    with closing(LocalRunner("masternode2")) as runner:
        operations = open_cluster(tmp_path, "prod", OWN_MEMBERS, runner=runner)
        assert_refused(operations, run_id)
        background_jobs.start_job(runner, job, WAIT_TIMEOUT)
        assert [run.id for run in operations.list_interrupted_runs()] == [run_id]


def test_old_run_with_other_member_ids_cannot_be_resumed_even_if_the_host_addresses_match(tmp_path):
    run_id = write_run(tmp_path, find_header("replace"))
    assert_refused(open_cluster(tmp_path, "twin", move_members(ids=True, addresses=False)), run_id)


def test_old_run_that_lists_another_clusters_members_cannot_be_assigned_manually(tmp_path):
    run_id = write_run(tmp_path, find_header("restore"))
    other = open_cluster(tmp_path, "test", move_members(ids=True, addresses=True))
    other.adopt(run_id)
    assert not other.list_unattributed_runs()
    assert_refused(other, run_id)


def test_old_run_that_lists_no_members_can_be_resumed_only_after_the_user_assigns_its_cluster(tmp_path):
    run_id = write_run(tmp_path, find_header("prune"))
    prod, test = open_cluster(tmp_path, "prod", OWN_MEMBERS), open_cluster(tmp_path, "test", OWN_MEMBERS)
    assert [run.id for run in prod.list_unattributed_runs()] == [run_id]
    assert_refused(prod, run_id)
    prod.adopt(run_id)
    assert prod.get_interruption(run_id).id == run_id
    assert not test.list_unattributed_runs()
    assert_refused(test, run_id)
    for name in ("prod", "cluster"):
        assert list(format_journal(Journal(tmp_path / "journal"), None, cluster=name, as_json=True))


@pytest.mark.parametrize("header", RELEASED_HEADERS, ids=lambda header: header["procedure"])
def test_adopted_run_is_listed_under_the_current_cluster_name(header, tmp_path):
    run_id = write_run(tmp_path, header)
    operations = open_cluster(tmp_path, "prod.invalid", None)
    operations.adopt(run_id)
    assert [(run.id, run.cluster) for run in operations.list_runs()] == [(run_id, "prod.invalid")]
    assert operations.get_interruption(run_id).id == run_id


def write_finished_run(state, header):
    entries = []
    for step in header["steps"]:
        entries.append(
            {"at": 1.0, "kind": "command", "step": step["key"], "host": step["host"], "argv": ["true"]}
        )
        entries.append({"at": 1.0, "kind": "state", "step": step["key"], "state": "done"})
    return write_run(state, header, *entries, {"at": 2.0, "kind": "finished", "ending": "done"})


@pytest.mark.parametrize("kind", ["restore", "quorum-restore", "restore-undone", "backup"])
def test_old_run_is_not_assigned_to_a_cluster_just_because_the_host_addresses_match(kind, tmp_path):
    stderr = json.dumps({"msg": "fetching snapshot", "endpoint": OWN_MEMBERS.members[1].client_urls[0]})
    end_entry = {"at": 1.0, "kind": "ended", "step": "take", "status": 0, "stderr": stderr}
    run_id = write_run(tmp_path, find_header(kind), end_entry)
    twin = open_cluster(tmp_path, "twin", move_members(ids=True, addresses=False))
    assert_refused(twin, run_id)
    assert [run.id for run in twin.list_unattributed_runs()] == [run_id]


def test_old_run_is_not_assigned_by_host_addresses_while_the_clusters_member_ids_are_unknown(tmp_path):
    run_id = write_run(tmp_path, find_header("replace"))
    supposed = MemberList(0, tuple(replace(member, listed=False) for member in OWN_MEMBERS.members))
    assert_refused(open_cluster(tmp_path, "twin", supposed), run_id)


def test_old_restore_can_be_undone_once_the_user_assigns_it_to_the_cluster(tmp_path):
    run_id = write_finished_run(tmp_path, find_header("restore"))
    prod = open_cluster(tmp_path, "prod", OWN_MEMBERS)
    with pytest.raises(NotAllowed) as refusal:
        prod.find_restore_to_undo()
    assert refusal.value.code is Refusal.OTHER_CLUSTER
    assert f"--cluster prod resume {run_id} --adopt" in refusal.value.hint
    assert prod.adopt(run_id)
    assert prod.find_restore_to_undo().id == run_id
    assert open_cluster(tmp_path, "twin", OWN_MEMBERS).find_restore_to_undo() is None


def test_assigning_an_old_restore_to_a_cluster_also_assigns_its_undo(tmp_path):
    run_id = write_finished_run(tmp_path, find_header("restore"))
    write_finished_run(tmp_path, find_header("restore-undone"))
    prod = open_cluster(tmp_path, "prod", OWN_MEMBERS)
    prod.adopt(run_id)
    assert len(prod.list_runs()) == 2 and prod.find_restore_to_undo() is None


def test_old_run_stays_assigned_to_its_cluster_after_the_member_ids_change(tmp_path):
    run_id = write_run(tmp_path, find_header("replace"))
    for name in ("prod", "alias"):
        assert open_cluster(tmp_path, name, OWN_MEMBERS).list_runs()
    for name in ("prod", "alias"):
        restored = open_cluster(tmp_path, name, move_members(ids=True, addresses=False))
        assert [run.id for run in restored.list_interrupted_runs()] == [run_id]
        assert list(format_journal(Journal(tmp_path / "journal"), None, cluster=name, as_json=True))


def test_old_run_stays_listed_under_its_recorded_cluster_name_unless_the_members_differ(tmp_path):
    write_run(tmp_path, find_header("replace"))
    assert open_cluster(tmp_path, "prod", OWN_MEMBERS).list_runs()
    assert open_cluster(tmp_path, "cluster", None, former_names=()).list_runs()
    assert not open_cluster(tmp_path, "cluster", move_members(ids=True, addresses=True), ()).list_runs()


def test_old_run_is_assigned_to_the_cluster_whose_host_has_its_lock(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    run_id = write_run(get_state_directory(), find_header("restore"))
    cluster = make_cluster(ClusterConfig("prod", former_names=("cluster",)))
    cluster._watchers._explain_lock(Lock(run_id, "kim@laptop", "Restore", "cluster", 1.0, 1.0))
    assert [run.id for run in Journal().list_runs("prod")] == [run_id]


def test_journal_command_assigns_old_runs_to_a_cluster_by_its_saved_member_list(
    tmp_path, monkeypatch, capsys
):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    run_id = write_run(get_state_directory(), find_header("replace"))
    (tmp_path / "clusters.toml").write_text("[clusters.prod]")
    save_inventory(get_inventory_path(get_state_directory(), "prod"), Inventory(members=OWN_MEMBERS))
    assert (
        main.main(["journal", "--json", "--config", str(tmp_path / "clusters.toml"), "--cluster", "prod"])
        == 0
    )
    assert run_id in capsys.readouterr().out


def test_prune_resumed_after_a_cluster_rename_spares_the_backup_directory_of_the_new_name(tmp_path):
    header = find_header("prune")
    rules = json.dumps({"here": "last=2", "hosts": "", "stores": {}})
    run_id = write_run(tmp_path, header | {"parameters": {"rules": rules}, "version": __version__})
    prod = open_cluster(tmp_path, "prod", OWN_MEMBERS)
    prod.adopt(run_id)
    recorded = prod.resume(prod.get_interruption(run_id)).decision.rules
    assert recorded.here.count == 2 and recorded.apply_to(BackupLocations("prod", tmp_path)).rule.is_empty
