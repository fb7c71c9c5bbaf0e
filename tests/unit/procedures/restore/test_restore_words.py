"""What the restore script prints, understood."""

from __future__ import annotations

from etcdtui.procedures.restore.script_output import parse_script_progress

STOPPING = """\
{"hash":3582676845,"revision":38858,"totalKey":11627,"totalSize":89231360}
...stopping kube-apiserver-pod.yaml
...stopping kube-controller-manager-pod.yaml
...stopping kube-scheduler-pod.yaml
Waiting for container kube-controller-manager to stop
.complete
Waiting for container kube-apiserver to stop
.............................."""
MOVED = (
    STOPPING
    + """complete
Waiting for container kube-scheduler to stop
complete
...stopping etcd-pod.yaml
Waiting for container etcd to stop
......complete
Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup
"""
)
STARTED = MOVED + "starting restore-etcd static pod\nstarting kube-apiserver-pod.yaml\n"


def test_where_it_is_is_told_by_its_last_lines() -> None:
    assert parse_script_progress("").message == "It has not stopped anything yet."
    told = parse_script_progress(STOPPING)
    assert (told.waiting_for, told.waited_seconds, told.old_data_moved) == ("kube-apiserver", 30, False)
    assert told.message == "It waits for the container kube-apiserver to stop, 30 s so far."
    assert told.stopped_containers == ("kube-controller-manager",) and len(told.moved_manifests) == 3
    assert (
        parse_script_progress(MOVED).old_data_moved and not parse_script_progress(MOVED).restore_pod_started
    )
    assert parse_script_progress(MOVED).message == "It has moved the old data away."
    assert parse_script_progress(STARTED).started_pods == ("kube-apiserver",)
    assert parse_script_progress(STARTED).message == "It has put back the manifests of kube-apiserver."


def test_foreign_text_is_made_harmless() -> None:
    assert "\x1b" not in parse_script_progress("etcd snapshot \x1b[2J does not exist").error
