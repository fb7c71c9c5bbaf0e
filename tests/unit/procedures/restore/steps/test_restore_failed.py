"""After the restore script fails, the message reflects the host's state, and every offered choice works."""

from __future__ import annotations

from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import Unreachable
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Failure, StepContext
from etcdtui.procedures.restore.steps import run_script
from etcdtui.procedures.restore.steps.failed_script import make_failure_diagnoser
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.support.procedures.fakes import FakeUser
from tests.support.restore.fake_restore import (
    OLD,
    RESTORED,
    FakeRestore,
    PhraseTypingUser,
    make_two_node_decision,
)
from tests.support.restore.script_transcripts import OUTPUT_AFTER_MOVE, OUTPUT_AFTER_START

LATE = (
    OUTPUT_AFTER_MOVE
    + "starting restore-etcd static pod\nkube-apiserver-pod.yaml does not exist in /b/x.tar.gz\n"
)
ETCD = "/etc/kubernetes/manifests/etcd-pod.yaml"


@pytest.fixture
def hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeRestore:
    sums = {
        f"{make_two_node_decision().restore_directory}/{f.name}": f.sha256
        for f in make_two_node_decision().backup.files
    }
    monkeypatch.setattr(run_script, "compute_digest_on_host", lambda runner, sudo, path: sums[path])
    return FakeRestore(tmp_path)


def diagnose_failure(hosts: FakeRestore, output: str, status: int = 1) -> Failure:
    return make_failure_diagnoser(hosts.decision)(cast(StepContext, hosts.context), status, output)


@pytest.mark.parametrize(
    ("output", "reason"),
    [
        ("This script must be run as root\n", "sudo did not run it as root"),
        (
            "Backup integrity verification failed. Backup appears corrupted. Aborting!\n",
            "check of the snapshot",
        ),
        ("etcd snapshot /b/snapshot_x.db does not exist\n", "/b/snapshot_x.db does not exist"),
    ],
)
def test_early_script_failure_reports_that_nothing_changed(
    hosts: FakeRestore, output: str, reason: str
) -> None:
    failure = diagnose_failure(hosts, output)
    assert reason in failure.message and "It did not change anything." in failure.message
    assert "exited with code 1" in failure.message and failure.can_retry and not failure.continue_message


def test_failure_after_the_data_move_reports_the_state_and_offers_undo(hosts: FakeRestore) -> None:
    hosts.recovery_node.paths.clear()
    failure = diagnose_failure(hosts, OUTPUT_AFTER_MOVE)
    assert "It has moved the old data away. Nothing is running on masternode1 now." in failure.message
    assert ":undo" in failure.message
    assert failure.can_retry and not failure.continue_message


@pytest.mark.parametrize(
    ("output", "detail"),
    [
        (
            OUTPUT_AFTER_MOVE + "tar: static-pod-resources: No space left on device\n",
            ": tar: static-pod-resources: No space",
        ),
        (OUTPUT_AFTER_START + "static-pod-resources/kube-apiserver-pod-9/kube-apiserver-pod.yaml\n", ". "),
        (OUTPUT_AFTER_MOVE, ". "),
        (OUTPUT_AFTER_START, ". "),
    ],
)
def test_unrecognised_failure_quotes_the_scripts_last_error_line(
    hosts: FakeRestore, output: str, detail: str
) -> None:
    hosts.recovery_node.paths.clear()
    assert f"exited with code 1{detail}" in diagnose_failure(hosts, output).message


def test_failure_message_lists_the_containers_that_are_still_running(hosts: FakeRestore) -> None:
    del hosts.recovery_node.paths[ETCD]
    failure = diagnose_failure(hosts, OUTPUT_AFTER_MOVE)
    assert "kube-apiserver, kube-controller-manager and kube-scheduler are still running" in failure.message
    assert "Nothing is running" not in failure.message


def test_failure_after_etcd_started_offers_continue_or_undo_but_not_retry(
    hosts: FakeRestore,
) -> None:
    failure = diagnose_failure(hosts, LATE)
    assert failure.message.startswith("The script failed, but it started the restored etcd on masternode1.")
    assert "kube-apiserver-pod.yaml does not exist in /b/x.tar.gz" in failure.message
    assert "If you continue, etcd is checked next" in failure.message and ":undo" in failure.message
    assert not failure.can_retry and failure.continue_message


def test_killed_script_is_diagnosed_from_its_output_and_the_host(hosts: FakeRestore) -> None:
    """The host rebooted, so only the script's output and the files show how far it got."""
    failure = diagnose_failure(hosts, OUTPUT_AFTER_START, status=-1)
    assert (
        "disappeared without an exit code" in failure.message
        and failure.continue_message
        and not failure.can_retry
    )
    hosts.recovery_node.paths.clear()
    failure = diagnose_failure(hosts, "", status=-1)
    assert "Nothing is running on masternode1 now." in failure.message and failure.can_retry


def test_host_state_is_reported_as_unknown_if_the_host_is_unreachable(hosts: FakeRestore) -> None:
    hosts.recovery_node.unreachable_calls = 1
    failure = diagnose_failure(hosts, LATE)
    assert "The state of the host is unknown" in failure.message and failure.can_retry
    with pytest.raises(Unreachable):
        hosts.recovery_node.unreachable_calls = 1
        hosts.recovery_node.run(("true",), timeout=1)


class ChoosingUser(PhraseTypingUser):
    """Picks ``choice`` when the script has failed, and records the choices that were offered."""

    choice = UserChoice.PROCEED
    offered: tuple[UserChoice, ...] = ()

    def __call__(self, event: Event) -> None:
        if isinstance(event, StepChanged) and event.state is StepState.FAILED and event.choices:
            FakeUser.__call__(self, event)
            self.offered = event.choices
            assert self.engine is not None
            self.engine.answer(UserAnswer(self.choice, "", event.step))
        else:
            super().__call__(event)


def test_continuing_after_a_late_failure_finishes_without_rerunning_the_script(hosts: FakeRestore) -> None:
    hosts.jobs.fail_at = "late"
    user = ChoosingUser(hosts.procedure)
    finished, _ = hosts.run(user=user)
    assert user.offered == (UserChoice.PROCEED, UserChoice.STOP)
    assert finished.ending is Ending.DONE and hosts.recovery_node.paths[ETCD] == RESTORED
    assert hosts.recovery_node.changes.count(("cluster-restore.sh",)) == 1


def test_run_stopped_after_a_late_failure_can_be_continued_later(hosts: FakeRestore) -> None:
    hosts.jobs.fail_at = "late"
    user = ChoosingUser(hosts.procedure)
    user.choice = UserChoice.STOP
    finished, _ = hosts.run(user=user)
    assert finished.ending is Ending.FAILED and ":undo" in finished.message
    assert hosts.recovery_node.paths[f"{hosts.decision.moved_data}/member"] == OLD
    user = ChoosingUser(hosts.procedure)
    finished, _ = hosts.run(user=user)
    assert user.offered == (UserChoice.PROCEED, UserChoice.STOP) and finished.ending is Ending.DONE
    assert hosts.recovery_node.changes.count(("cluster-restore.sh",)) == 1


def test_retry_recorded_by_an_older_version_does_not_rerun_the_script(hosts: FakeRestore) -> None:
    """Older versions offered a retry after a late failure, which would move the restored data away."""
    hosts.jobs.fail_at = "late"
    user = ChoosingUser(hosts.procedure)
    user.choice = UserChoice.STOP
    hosts.run(user=user)
    record, _ = hosts.journal.open_run(hosts.procedure, 1.0)
    record.write(1.0, "attempt", "restore", number=2)
    record.close()
    finished, _ = hosts.run()
    assert finished.ending is Ending.DONE
    assert hosts.recovery_node.changes.count(("cluster-restore.sh",)) == 1
