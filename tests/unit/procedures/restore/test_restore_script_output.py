"""Parsing the output of the restore script."""

from etcdtui.procedures.restore.script_output import parse_script_progress
from tests.support.restore.script_transcripts import (
    OUTPUT_AFTER_MOVE,
    OUTPUT_AFTER_START,
    OUTPUT_WHILE_STOPPING,
)


def test_script_progress_is_parsed_from_its_output() -> None:
    assert parse_script_progress("").message == "It has not stopped anything yet."
    progress = parse_script_progress(OUTPUT_WHILE_STOPPING)
    assert (progress.waiting_for, progress.waited_seconds, progress.old_data_moved) == (
        "kube-apiserver",
        30,
        False,
    )
    assert progress.message == "It has waited 30 s for the container kube-apiserver to stop."
    assert progress.stopped_containers == ("kube-controller-manager",) and len(progress.moved_manifests) == 3
    assert (
        parse_script_progress(OUTPUT_AFTER_MOVE).old_data_moved
        and not parse_script_progress(OUTPUT_AFTER_MOVE).restore_pod_started
    )
    assert parse_script_progress(OUTPUT_AFTER_MOVE).message == "It has moved the old data away."
    assert parse_script_progress(OUTPUT_AFTER_START).started_pods == ("kube-apiserver",)
    assert (
        parse_script_progress(OUTPUT_AFTER_START).message
        == "It has moved the manifests of kube-apiserver back."
    )


def test_escape_codes_in_script_errors_are_removed() -> None:
    assert "\x1b" not in parse_script_progress("etcd snapshot \x1b[2J does not exist").error
