"""The exit of a container, as a host's script and the API report it."""

import os
import subprocess

import pytest

from etcdtui.model.cluster.probes.container_exits import describe_exit, explain_usual_exit
from etcdtui.openshift import ovn
from etcdtui.openshift.host.probe_output import parse_containers
from etcdtui.openshift.pod_containers import list_latest_runs
from etcdtui.shell import load_script

CRICTL = """#!/bin/sh
case " $* " in
  *" inspect "*) printf '{\\n  "status": {\\n    "state": "CONTAINER_EXITED",\\n    "exitCode": 2,\\n' ;;
  *" logs "*) cat "$LOG" >&2 ;;
esac
"""
NOT_ADDED = (
    '#### attempt 9\n      member "https://192.0.2.1:2380" not found in member list, '
    "check operator logs for possible scaling problems\n#### sleeping...\n"
)


def read_exit(directory, pod, log):
    (directory / "crictl").write_text(CRICTL)
    (directory / "crictl").chmod(0o755)
    (directory / "log").write_text(log)
    env = {**os.environ, "PATH": f"{directory}:{os.environ['PATH']}", "LOG": str(directory / "log")}
    argv = ("sh", "-c", load_script("pods/container"), "test", "abc123", pod)
    lines = subprocess.run(argv, env=env, capture_output=True, text=True, check=True).stdout.splitlines()
    (container,) = parse_containers(lines, None)
    return container


@pytest.mark.parametrize(
    ("pod", "log", "line"),
    [
        ("etcd", "starting\nsh: uuidgen: command not found", "sh: uuidgen: command not found"),
        ("etcd", "panic: bad page\n\ngoroutine 1 [running]:\nmain.main()\n\t/main.go:1\n", "panic: bad page"),
        (
            "kube-apiserver",
            "Error: no such file\nI0101 main.go:1] Termination finished\n",
            "Error: no such file",
        ),
    ],
)
def test_script_finds_the_line_that_explains_the_exit(tmp_path, pod, log, line):
    assert describe_exit(read_exit(tmp_path, pod, log)) == f"exited with code 2: “{line}”."


@pytest.mark.parametrize(
    ("end", "is_usual"),
    [
        ("timed out", True),
        ("Waiting for ports 2379, 2380 and 9978 to be released.\nsh: etcd: command not found", False),
        (
            'member "https://192.0.2.1:2380" dataDir has been destroyed and must be removed from the cluster',
            False,
        ),
    ],
)
def test_exit_after_the_wait_to_be_added_is_usual_only_if_nothing_else_followed(tmp_path, end, is_usual):
    assert bool(explain_usual_exit(read_exit(tmp_path, "etcd", NOT_ADDED + end))) == is_usual


def make_crashing_status(name):
    last_run = {"exitCode": 1, "reason": "Error", "message": "starting\nno \x07database"}
    return {"name": name, "ready": False, "state": {"waiting": {}}, "lastState": {"terminated": last_run}}


def test_init_container_that_fails_is_named_before_etcd():
    statuses = {
        "initContainerStatuses": [
            {"name": "setup", "ready": True},
            make_crashing_status("etcd-resources-copy"),
        ],
        "containerStatuses": [{"name": "etcd", "ready": False, "state": {"waiting": {}}}],
    }
    name, (run,) = list_latest_runs({"status": statuses}, 0.0)
    assert (name, run.exit_code) == ("etcd-resources-copy", 1)


def test_ovn_pod_that_crashes_has_its_last_line():
    item = {
        "metadata": {"name": "ovnkube-node-x", "labels": {"app": ovn.NODE_APP}},
        "status": {"containerStatuses": [{"name": "northd", "ready": True}, make_crashing_status("nbdb")]},
    }
    (pod,) = ovn.parse_pods([item], ovn.NODE_APP)
    assert "nbdb of ovnkube-node-x exited with code 1" in pod.failure
    assert "database" in pod.failure and pod.failure.isprintable()
