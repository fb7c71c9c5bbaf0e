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
from tests.procedures import Human
from tests.restoring import OLD, RESTORED, Restoring, Typist, decided
from tests.support.restore.words import MOVED, STARTED

LATE = MOVED + "starting restore-etcd static pod\nkube-apiserver-pod.yaml does not exist in /b/x.tar.gz\n"
ETCD = "/etc/kubernetes/manifests/etcd-pod.yaml"


@pytest.fixture
def hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Restoring:
    sums = {f"{decided().restore_directory}/{f.name}": f.sha256 for f in decided().backup.files}
    monkeypatch.setattr(run_script, "compute_digest_on_host", lambda runner, sudo, path: sums[path])
    return Restoring(tmp_path)


def found(hosts: Restoring, said: str, status: int = 1) -> Failure:
    return make_failure_diagnoser(hosts.decided)(cast(StepContext, hosts.context), status, said)


@pytest.mark.parametrize(
    ("said", "reason"),
    [
        ("This script must be run as root\n", "sudo did not run it as root"),
        (
            "Backup integrity verification failed. Backup appears corrupted. Aborting!\n",
            "check of the snapshot",
        ),
        ("etcd snapshot /b/snapshot_x.db does not exist\n", "/b/snapshot_x.db does not exist"),
    ],
)
def test_a_failure_before_anything_changed_says_so(hosts: Restoring, said: str, reason: str) -> None:
    told = found(hosts, said)
    assert reason in told.message and "It did not change anything." in told.message
    assert "exited with code 1" in told.message and told.can_retry and not told.continue_message


def test_a_failure_half_way_says_what_is_where_and_the_way_back(hosts: Restoring) -> None:
    hosts.one.paths.clear()
    told = found(hosts, MOVED)
    assert "It has moved the old data away. Nothing is running on masternode1 now." in told.message
    assert ":undo" in told.message
    assert told.can_retry and not told.continue_message


@pytest.mark.parametrize(
    ("said", "why"),
    [
        (
            MOVED + "tar: static-pod-resources: No space left on device\n",
            ": tar: static-pod-resources: No space",
        ),
        (STARTED + "static-pod-resources/kube-apiserver-pod-9/kube-apiserver-pod.yaml\n", ". "),
        (MOVED, ". "),
        (STARTED, ". "),
    ],
)
def test_what_is_not_known_here_is_told_in_its_last_words(hosts: Restoring, said: str, why: str) -> None:
    hosts.one.paths.clear()
    assert f"exited with code 1{why}" in found(hosts, said).message


def test_nothing_is_called_stopped_that_runs(hosts: Restoring) -> None:
    del hosts.one.paths[ETCD]
    told = found(hosts, MOVED)
    assert "kube-apiserver, kube-controller-manager and kube-scheduler are still running" in told.message
    assert "Nothing is running" not in told.message


def test_a_restored_etcd_that_was_started_is_gone_on_with_or_put_back_never_restored_over(
    hosts: Restoring,
) -> None:
    told = found(hosts, LATE)
    assert told.message.startswith("The script failed, but it started the restored etcd on masternode1.")
    assert "kube-apiserver-pod.yaml does not exist in /b/x.tar.gz" in told.message
    assert "If you continue, etcd is checked next" in told.message and ":undo" in told.message
    assert not told.can_retry and told.continue_message


def test_a_script_that_was_killed_is_looked_at_too(hosts: Restoring) -> None:
    """The host rebooted, so only the script's output and the files show how far it got."""
    told = found(hosts, STARTED, status=-1)
    assert "disappeared without an exit code" in told.message and told.continue_message and not told.can_retry
    hosts.one.paths.clear()
    told = found(hosts, "", status=-1)
    assert "Nothing is running on masternode1 now." in told.message and told.can_retry


def test_a_host_that_cannot_be_looked_at_is_not_called_stopped(hosts: Restoring) -> None:
    hosts.one.silent = 1
    told = found(hosts, LATE)
    assert "The state of the host is unknown" in told.message and told.can_retry
    with pytest.raises(Unreachable):
        hosts.one.silent = 1
        hosts.one.run(("true",), timeout=1)


class Choosing(Typist):
    """Picks ``choice`` when the script has failed, and records the choices that were offered."""

    choice = UserChoice.PROCEED
    offered: tuple[UserChoice, ...] = ()

    def __call__(self, event: Event) -> None:
        if isinstance(event, StepChanged) and event.state is StepState.FAILED and event.choices:
            Human.__call__(self, event)
            self.offered = event.choices
            assert self.engine is not None
            self.engine.answer(UserAnswer(self.choice, "", event.step))
        else:
            super().__call__(event)


def test_gone_on_with_the_run_comes_to_its_end_with_the_restored_etcd(hosts: Restoring) -> None:
    hosts.jobs.fail = "late"
    human = Choosing(hosts.procedure)
    finished, _ = hosts.run(human=human)
    assert human.offered == (UserChoice.PROCEED, UserChoice.STOP)
    assert finished.ending is Ending.DONE and hosts.one.paths[ETCD] == RESTORED
    assert hosts.one.did.count(("cluster-restore.sh",)) == 1


def test_stopped_there_it_can_be_gone_on_with_later(hosts: Restoring) -> None:
    hosts.jobs.fail = "late"
    human = Choosing(hosts.procedure)
    human.choice = UserChoice.STOP
    finished, _ = hosts.run(human=human)
    assert finished.ending is Ending.FAILED and ":undo" in finished.message
    assert hosts.one.paths[f"{hosts.decided.moved_data}/member"] == OLD
    human = Choosing(hosts.procedure)
    finished, _ = hosts.run(human=human)
    assert human.offered == (UserChoice.PROCEED, UserChoice.STOP) and finished.ending is Ending.DONE
    assert hosts.one.did.count(("cluster-restore.sh",)) == 1


def test_a_second_try_of_an_earlier_version_finds_what_the_first_has_started(hosts: Restoring) -> None:
    """Older versions offered a retry after a late failure, which would move the restored data away."""
    hosts.jobs.fail = "late"
    human = Choosing(hosts.procedure)
    human.choice = UserChoice.STOP
    hosts.run(human=human)
    record, _ = hosts.journal.open_run(hosts.procedure, 1.0)
    record.write(1.0, "attempt", "restore", number=2)
    record.close()
    finished, _ = hosts.run()
    assert finished.ending is Ending.DONE
    assert hosts.one.did.count(("cluster-restore.sh",)) == 1
