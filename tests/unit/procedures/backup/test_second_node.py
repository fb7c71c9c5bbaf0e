"""Copying a backup to a second control plane node: when it happens, which node is used, and failures."""

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import Forbidden
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.prune_steps import remove_backup_copy
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from tests.support.backups import backup_sandbox
from tests.support.backups.backup_requests import plan_backup_request
from tests.support.backups.backup_sandbox import (
    BACKUP_FILE_NAMES,
    HOST,
    STAMP,
    BackupSandbox,
    hash_backup_files,
    react_to_step,
)
from tests.support.backups.backup_sandbox import sandbox as sandbox  # a fixture
from tests.support.backups.backup_scenarios import (
    make_backup_plan,
    make_host_with_facts,
    make_view_with_hosts,
)
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
    make_view_with_endpoints,
)
from tests.support.ordering import assert_in_order
from tests.support.records import rebuild_from_record

SECOND_HOST = "masternode3"
FULL_DISK = DiskSpace("/var", 1000 * MIB, 200 * MIB)


def list_step_keys(procedure: Procedure) -> list[str]:
    return [step.key for step in procedure.steps]


class TestPlan:
    def test_backup_without_a_store_plans_a_copy_on_a_second_node(self):
        procedure = plan_backup_request(BackupRequest())
        assert_in_order(list_step_keys(procedure), "prove", "answer", "second node", "manifest")
        assert procedure.decision.host == "masternode2" and procedure.decision.second == SECOND_HOST
        assert procedure.get_step("second node").skippable
        assert ("To", "this machine and masternode3") in procedure.summary
        assert any(
            reason.startswith("masternode3 gets a copy: it has 50G free") for reason in procedure.reasons
        )

    @pytest.mark.parametrize(
        ("request_", "stores"),
        [
            (BackupRequest(), ("nexus",)),
            (BackupRequest(stores=["nexus"]), ("nexus",)),
            (BackupRequest(second_node=False), ()),
        ],
    )
    def test_no_second_copy_is_planned_with_a_store_or_when_disabled(self, request_, stores):
        assert "second node" not in list_step_keys(plan_backup_request(request_, *stores))

    def test_requested_second_copy_is_planned_in_addition_to_a_store(self):
        procedure = plan_backup_request(BackupRequest(second_node=True), "nexus")
        assert_in_order(list_step_keys(procedure), "second node", "store nexus")
        assert ("To", "this machine, masternode3 and “nexus”") in procedure.summary

    def test_leader_gets_the_copy_when_no_other_follower_is_available(self):
        procedure = make_backup_plan(
            make_view_with_endpoints(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
            second_node=True,
        )
        assert (procedure.decision.host, procedure.decision.second) == ("masternode2", "masternode1")

    def test_second_copy_is_omitted_with_a_reason_when_other_disks_are_full(self):
        view = make_view_with_hosts(
            lambda n: make_host_view(n) if n == 2 else make_host_with_facts(n, backup_disk=FULL_DISK)
        )
        procedure = make_backup_plan(view, second_node=True)
        assert "second node" not in list_step_keys(procedure)
        (to,) = [text for label, text in procedure.summary if label == "To"]
        assert to.startswith("this machine only: masternode1 has only 200M free on /var")
        assert "masternode3 has only 200M free" in " ".join(procedure.reasons)

    def test_single_node_cluster_gets_no_second_copy(self):
        alone = make_healthy_view(
            members=Reading(MemberList(0xC1, (make_member(1),), 0xA1), NOW - 1),
            endpoints=(make_endpoint(1),),
            hosts=(make_host_view(1),),
        )
        procedure = make_backup_plan(alone, second_node=True)
        assert ("To", "this machine only: no other control plane node of prod is known") in procedure.summary

    def test_each_node_reached_via_the_api_gets_a_debug_pod_step(self):
        view = make_view_with_hosts(lambda n: replace(make_host_view(n), access_method=AccessMethod.API))
        procedure = plan_backup_request(BackupRequest(), view=view)
        assert list_step_keys(procedure)[0] == "open masternode2"
        assert_in_order(list_step_keys(procedure), "prove", "answer", "open masternode3", "second node")
        assert (
            procedure.get_step("open masternode3").skippable
            and not procedure.get_step("open masternode2").skippable
        )
        assert procedure.get_step("open masternode3").phase == procedure.get_step("second node").phase

    def test_plan_is_rebuilt_from_current_and_older_journal_records(self, tmp_path):
        procedure = plan_backup_request(
            BackupRequest(),
            view=make_view_with_hosts(lambda n: replace(make_host_view(n), access_method=AccessMethod.API)),
        )
        journal = Journal(tmp_path)
        journal.open_run(procedure, NOW)[0].close()
        assert list_step_keys(rebuild_for_resume(journal.read_run(procedure.id))) == list_step_keys(procedure)
        assert (
            rebuild_from_record(make_backup_plan(), without=("second", "second_pod", "no_second")).decision
            == make_backup_plan().decision
        )


@pytest.fixture
def two_nodes(sandbox: BackupSandbox) -> BackupSandbox:
    """A backup environment with a second node and no store."""
    sandbox.stores, sandbox.copy_to_second_node = {}, True
    return sandbox


def get_second_copy_directory(ground: BackupSandbox) -> Path:
    """Return the backup's directory on the second node."""
    return ground.host_directories[SECOND_HOST] / f"{STAMP}-{HOST}"


def test_backup_ends_with_three_identical_verified_copies(two_nodes):
    finished, _ = two_nodes.take_backup()
    assert finished.ending is Ending.DONE
    assert "stored on masternode2, on masternode3 and on this machine: 3 copies." in finished.message
    assert two_nodes.has_identical_copies(get_second_copy_directory(two_nodes), two_nodes.host_directory)
    assert set(hash_backup_files(get_second_copy_directory(two_nodes))) == {
        *BACKUP_FILE_NAMES,
        f"snapshot_{STAMP}{MANIFEST_SUFFIX}",
    }
    assert {path.stat().st_mode & 0o777 for path in get_second_copy_directory(two_nodes).iterdir()} == {0o600}
    (backup,) = two_nodes.context.refresh_backup_listings(0.0).known_backups
    assert backup.location_labels == (HOST, SECOND_HOST, "local") and all(
        copy.is_verified for copy in backup.copies
    )


@pytest.mark.parametrize(("age", "incomplete"), [(5.0, False), (500.0, True)])
def test_partial_copy_is_reported_as_incomplete_only_when_it_is_old(age, incomplete):
    part = ListedFile(
        SECOND_HOST, f"/home/core/backup/{STAMP}-{HOST}", f"{BACKUP_FILE_NAMES[0]}.part", 4096, NOW - age
    )
    view = make_view_with_hosts(
        lambda n: make_host_with_facts(n, backups=(part,)) if n == 3 else make_host_view(n)
    )
    assert (
        any(
            finding.key.startswith("half-") for finding in collect_findings(view, assess_cluster_health(view))
        )
        is incomplete
    )


class UploadRefusingRunner(LocalRunner):
    """A node that fails when the first file is sent."""

    def stream(self, argv, **more):
        raise Forbidden("masternode3 refused the file.")


def test_failed_second_copy_can_be_skipped_and_is_named_in_the_result(two_nodes):
    two_nodes.context.runners[SECOND_HOST] = UploadRefusingRunner(SECOND_HOST)
    finished, human = two_nodes.take_backup(UserAnswer(UserChoice.SKIP, "its disk is old"))
    assert finished.ending is Ending.DONE
    assert human.questions[0].message == "masternode3 refused the file."
    assert "stored on masternode2 and on this machine: 2 copies." in finished.message
    assert "There is no copy on masternode3. Skipped: its disk is old." in finished.message
    assert hash_backup_files(two_nodes.host_directory) == hash_backup_files(two_nodes.local_copy)


def test_nothing_is_copied_to_a_disk_that_filled_up_after_planning(two_nodes, monkeypatch):
    procedure = two_nodes.plan_backup()
    full = DiskSpace("/var", 1000 * MIB, 50 * MIB)
    monkeypatch.setattr(
        backup_sandbox,
        "make_host_view",
        lambda n, **more: replace(
            make_host_with_facts(n, backup_disk=full) if n == 3 else make_host_view(n), **more
        ),
    )
    monkeypatch.setattr(two_nodes, "plan_backup", lambda: procedure)
    finished, human = two_nodes.take_backup(UserAnswer(UserChoice.SKIP, "full"))
    assert "masternode3 has only 50M free on /var" in human.questions[0].message
    assert finished.ending is Ending.DONE and not two_nodes.host_directories[SECOND_HOST].exists()


def test_interrupted_second_copy_completes_on_resume(two_nodes):
    human = react_to_step("second node", "running", lambda engine: engine.leave())
    assert two_nodes.take_backup(user=human)[0].ending is Ending.STOPPED
    finished, _ = two_nodes.resume()
    assert finished.ending is Ending.DONE and "3 copies" in finished.message
    assert hash_backup_files(get_second_copy_directory(two_nodes)) == hash_backup_files(two_nodes.local_copy)


def test_existing_backup_with_the_same_timestamp_on_the_second_node_is_kept(two_nodes):
    two_nodes.host_directories[SECOND_HOST].mkdir()
    own = two_nodes.host_directories[SECOND_HOST] / BACKUP_FILE_NAMES[0]
    own.write_bytes(b"its own")
    finished, _ = two_nodes.take_backup()
    assert finished.ending is Ending.DONE and own.read_bytes() == b"its own"


def test_removing_the_second_copy_deletes_its_directory_and_keeps_the_others(two_nodes):
    two_nodes.take_backup()
    (backup,) = two_nodes.context.refresh_backup_listings(0.0).known_backups
    copy = next(copy for copy in backup.copies if copy.location.name == SECOND_HOST)
    directory = str(get_second_copy_directory(two_nodes))
    remove_backup_copy(two_nodes.context, replace(copy, file_set=replace(copy.file_set, directory=directory)))
    assert list(two_nodes.host_directories[SECOND_HOST].iterdir()) == []
    assert backup.find_copy(LOCAL_MACHINE) and two_nodes.has_identical_copies(two_nodes.host_directory)
