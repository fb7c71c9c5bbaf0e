"""Parsing the output of the restore script."""

from __future__ import annotations

from etcdtui.procedures.restore.script_output import parse_script_progress
from tests.support.restore.words import MOVED, STARTED, STOPPING


def test_where_it_is_is_told_by_its_last_lines() -> None:
    assert parse_script_progress("").message == "It has not stopped anything yet."
    told = parse_script_progress(STOPPING)
    assert (told.waiting_for, told.waited_seconds, told.old_data_moved) == ("kube-apiserver", 30, False)
    assert told.message == "It has waited 30 s for the container kube-apiserver to stop."
    assert told.stopped_containers == ("kube-controller-manager",) and len(told.moved_manifests) == 3
    assert (
        parse_script_progress(MOVED).old_data_moved and not parse_script_progress(MOVED).restore_pod_started
    )
    assert parse_script_progress(MOVED).message == "It has moved the old data away."
    assert parse_script_progress(STARTED).started_pods == ("kube-apiserver",)
    assert parse_script_progress(STARTED).message == "It has moved the manifests of kube-apiserver back."


def test_foreign_text_is_made_harmless() -> None:
    assert "\x1b" not in parse_script_progress("etcd snapshot \x1b[2J does not exist").error
