"""Runs that released programs recorded under a shared name go to the cluster that they name, and no other."""

import json
from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import NotAllowed
from etcdtui.model.members import MemberList
from etcdtui.model.readings import Reading
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import lines
from etcdtui.procedures.service import Operations
from etcdtui.refusals import Refusal
from etcdtui.remote import jobs
from etcdtui.remote.jobs import Job
from etcdtui.remote.local import LocalRunner
from tests.support.records import read_released_headers
from tests.views import healthy
from tests.waiting import GIVE_UP

HEADERS = [*read_released_headers("2787d0b"), *read_released_headers("52cd7cf4")]
OWN = healthy().members.value


def move_members(*, ids, addresses):
    def move(urls):
        return tuple(url.replace("192.168.50.", "192.0.2.") if addresses else url for url in urls)

    members = (
        replace(m, id=m.id + 1000 * ids, client_urls=move(m.client_urls), peer_urls=move(m.peer_urls))
        for m in OWN.members
    )
    return MemberList(OWN.cluster_id + ids, tuple(members))


def open_cluster(state, name, members, former_names=("cluster",), runner=None):
    view = replace(healthy(), members=replace(healthy().members, value=members) if members else Reading())
    cluster = SimpleNamespace(
        name=name,
        config=ClusterConfig(name, former_names=former_names),
        read_only=False,
        runner=lambda host: runner,
        view=lambda: view,
        wait=lambda condition, timeout: view,
        now=lambda: view.now,
    )
    return Operations(cluster, state)


def write_run(state, header, *entries):
    (state / "journal").mkdir()
    text = json.dumps(header).replace('"prod"', '"cluster"').replace('\\"prod\\"', '\\"cluster\\"')
    (state / "journal" / f"{header['id']}.jsonl").write_text("\n".join([text, *map(json.dumps, entries)]))
    return header["id"]


def find_header(kind):
    return next(h for h in HEADERS if h["procedure"] == kind)


def assert_refused(operations, run_id):
    assert not operations.runs() and not operations.interrupted()
    with pytest.raises(NotAllowed) as refusal:
        operations.interruption(run_id)
    assert refusal.value.code is Refusal.OTHER_CLUSTER


@pytest.mark.parametrize("kind", ["restore", "replace", "repair", "defragment", "nospace", "leadership"])
def test_run_that_names_members_is_offered_only_on_their_cluster(kind, tmp_path):
    run_id = write_run(tmp_path, find_header(kind))
    assert [run.id for run in open_cluster(tmp_path, "prod", OWN).interrupted()] == [run_id]
    assert_refused(open_cluster(tmp_path, "test", move_members(ids=True, addresses=True)), run_id)
    assert_refused(open_cluster(tmp_path, "prod", None), run_id)
    assert_refused(open_cluster(tmp_path, "prod", OWN, former_names=()), run_id)


def test_backup_is_known_by_the_endpoint_that_its_script_printed(tmp_path):
    stderr = json.dumps({"msg": "fetching snapshot", "endpoint": OWN.members[1].client_urls[0]})
    ended = {"at": 1.0, "kind": "ended", "step": "take", "status": 0, "stderr": stderr}
    run_id = write_run(tmp_path, find_header("backup"), ended)
    assert [run.id for run in open_cluster(tmp_path, "prod", OWN).interrupted()] == [run_id]
    assert_refused(open_cluster(tmp_path, "test", move_members(ids=True, addresses=True)), run_id)


def test_backup_is_known_by_its_job_on_a_host(tmp_path):
    job = Job("backup-1-take", str(tmp_path / "jobs"), ("true",))
    command = {"at": 1.0, "kind": "command", "step": "take", "host": "masternode2", "argv": ["true"]}
    run_id = write_run(tmp_path, find_header("backup"), command | {"job": job.id, "directory": job.directory})
    with closing(LocalRunner("masternode2")) as runner:
        operations = open_cluster(tmp_path, "prod", OWN, runner=runner)
        assert_refused(operations, run_id)
        jobs.start(runner, job, GIVE_UP)
        assert [run.id for run in operations.interrupted()] == [run_id]


def test_equal_addresses_do_not_outweigh_other_member_ids(tmp_path):
    run_id = write_run(tmp_path, find_header("replace"))
    assert_refused(open_cluster(tmp_path, "twin", move_members(ids=True, addresses=False)), run_id)


def test_run_that_names_other_members_cannot_be_adopted(tmp_path):
    run_id = write_run(tmp_path, find_header("restore"))
    other = open_cluster(tmp_path, "test", move_members(ids=True, addresses=True))
    other.adopt(run_id)
    assert not other.unattributed()
    assert_refused(other, run_id)


def test_run_that_names_no_member_waits_until_it_is_adopted(tmp_path):
    run_id = write_run(tmp_path, find_header("prune"))
    prod, test = open_cluster(tmp_path, "prod", OWN), open_cluster(tmp_path, "test", OWN)
    assert [run.id for run in prod.unattributed()] == [run_id]
    assert_refused(prod, run_id)
    prod.adopt(run_id)
    assert [run.id for run in prod.interrupted()] == [run_id]
    assert not test.unattributed()
    assert_refused(test, run_id)
    for name in ("prod", "cluster"):
        assert list(lines(Journal(tmp_path / "journal"), None, cluster=name, as_json=True))


@pytest.mark.parametrize("header", HEADERS, ids=lambda header: header["procedure"])
def test_released_run_resumes_with_its_steps_under_the_present_name(header, tmp_path):
    run_id = write_run(tmp_path, header)
    operations = open_cluster(tmp_path, "prod.invalid", None)
    operations.adopt(run_id)
    procedure = operations.resume(operations.interruption(run_id))
    assert [step.key for step in procedure.steps] == [step["key"] for step in header["steps"]]
