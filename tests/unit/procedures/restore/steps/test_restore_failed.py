"""After the restore script fails, the message reflects the host's state."""

import pytest

from etcdtui.errors import Unreachable
from etcdtui.procedures.restore.steps.failed_script import make_failure_diagnoser
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.etcdctl_responses import make_decision_for_first_node
from tests.support.restore.script_transcripts import OUTPUT_AFTER_MOVE, OUTPUT_AFTER_START

LATE = (
    OUTPUT_AFTER_MOVE
    + "starting restore-etcd static pod\nkube-apiserver-pod.yaml does not exist in /b/x.tar.gz\n"
)
STARTED = ("manifest /etc/kubernetes/manifests/etcd-pod.yaml", "running etcd")


def diagnose_failure(output, *host_state, status=1, raises=None):
    runner = FakeRunner("masternode1")
    runner.on("etcdtui-restore-state", out="\n".join(("state", *host_state, "end", "")), raises=raises)
    diagnose = make_failure_diagnoser(make_decision_for_first_node())
    return diagnose(FakeContext(make_healthy_view(), runner), status, output)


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
def test_early_script_failure_reports_that_nothing_changed(output: str, reason: str) -> None:
    failure = diagnose_failure(output)
    assert reason in failure.message and "It did not change anything." in failure.message
    assert "exited with code 1" in failure.message and failure.can_retry and not failure.continue_message


def test_failure_after_the_data_move_reports_the_state_and_offers_undo() -> None:
    failure = diagnose_failure(OUTPUT_AFTER_MOVE)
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
def test_unrecognised_failure_quotes_the_scripts_last_error_line(output: str, detail: str) -> None:
    assert f"exited with code 1{detail}" in diagnose_failure(output).message


def test_failure_message_lists_the_containers_that_are_still_running() -> None:
    pods = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
    failure = diagnose_failure(OUTPUT_AFTER_MOVE, *(f"running {pod}" for pod in pods))
    assert "kube-apiserver, kube-controller-manager and kube-scheduler are still running" in failure.message
    assert "Nothing is running" not in failure.message


def test_failure_after_etcd_started_offers_continue_or_undo_but_not_retry() -> None:
    failure = diagnose_failure(LATE, *STARTED)
    assert failure.message.startswith("The script failed, but it started the restored etcd on masternode1.")
    assert "kube-apiserver-pod.yaml does not exist in /b/x.tar.gz" in failure.message
    assert "If you continue, etcd is checked next" in failure.message and ":undo" in failure.message
    assert not failure.can_retry and failure.continue_message


def test_killed_script_is_diagnosed_from_its_output_and_the_host() -> None:
    """The host rebooted, so only the script's output and the files show how far it got."""
    failure = diagnose_failure(OUTPUT_AFTER_START, *STARTED, status=-1)
    assert (
        "disappeared without an exit code" in failure.message
        and failure.continue_message
        and not failure.can_retry
    )
    failure = diagnose_failure("", status=-1)
    assert "Nothing is running on masternode1 now." in failure.message and failure.can_retry


def test_host_state_is_reported_as_unknown_if_the_host_is_unreachable() -> None:
    failure = diagnose_failure(LATE, raises=Unreachable("masternode1: the connection was reset."))
    assert "The state of the host is unknown" in failure.message and failure.can_retry
