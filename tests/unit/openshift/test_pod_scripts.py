"""The scripts that ask about images, the kubelet and etcd's start, run by a real shell with stub programs."""

import json
import os
import subprocess
from types import SimpleNamespace

import pytest
import yaml

from etcdtui.openshift.host.images import list_failing_registries
from etcdtui.openshift.host.static_pod_state import build_registration_command
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.host_query import query_host_state
from etcdtui.procedures.image_check import list_missing_images
from etcdtui.procedures.restore.steps.checks.discarded_entries import read_discarded_count
from etcdtui.remote.runner import CommandResult
from tests.support.containers import format_stub
from tests.support.waiting import WAIT_TIMEOUT

ETCD, OPERATOR, PAUSE = (f"mirror.example.com:5000/release@sha256:{digit * 64}" for digit in "123")
POD = {"spec": {"initContainers": [{"image": ETCD}], "containers": [{"name": "a", "image": OPERATOR}]}}
AWAITS_WATCH = "Waiting for node sync before watching apiserver pods"
NO_SUCH_IMAGE = 'echo "level=fatal msg=no such image $2 present" >&2; exit 1'


class StubHost:
    def __init__(self, root, **stubs):
        self.layout, self._path = Layout(root=str(root), sudo=()), f"{root}:{os.environ['PATH']}"
        for name, script in stubs.items():
            (root / name).write_text(format_stub(name, script))
            (root / name).chmod(0o755)

    def runner(self, _host):
        return self

    def run(self, argv, timeout):
        result = subprocess.run(argv, capture_output=True, timeout=WAIT_TIMEOUT, env={"PATH": self._path})
        return CommandResult(argv, result.returncode, result.stdout, result.stderr)


def find_missing(root, manifest, crictl, names=("pod.yaml",)):
    (root / "etc/crio/crio.conf.d").mkdir(parents=True)
    (root / "etc/crio/crio.conf").write_text('pause_image = "overridden.example.com/pause"\n')
    (root / "etc/crio/crio.conf.d/00-default").write_text(f'pause_image = "{PAUSE}"\n# pause_image = "x"\n')
    (root / "pod.yaml").write_text(manifest)
    host = StubHost(root, crictl=crictl)
    return list_missing_images(host, "m", host.layout, [str(root / name) for name in names])


def test_images_of_a_manifest_that_is_gone_are_unknown(tmp_path):
    assert find_missing(tmp_path, json.dumps(POD), "exit 0", ("gone.yaml", "pod.yaml")) is None


@pytest.mark.parametrize(
    "manifest",
    [yaml.safe_dump(POD), yaml.safe_dump(POD, line_break="\r\n"), json.dumps(POD, separators=(",", ":"))],
    ids=["yaml", "crlf", "json"],
)
def test_images_of_the_manifest_and_of_the_sandbox_are_found_missing(tmp_path, manifest):
    assert find_missing(tmp_path, manifest, NO_SUCH_IMAGE) == [ETCD, OPERATOR, PAUSE]


@pytest.mark.parametrize(
    ("manifest", "crictl", "missing"),
    [
        (json.dumps(POD), "exit 0", []),
        (json.dumps(POD), "echo connection refused >&2; exit 1", None),
        ("image: $(reboot)\nimage: --help", "exit 0", None),
    ],
    ids=["present", "no runtime", "no image named"],
)
def test_images_are_present_only_if_the_runtime_says_so(tmp_path, manifest, crictl, missing):
    assert find_missing(tmp_path, manifest, crictl) == missing


@pytest.mark.parametrize(
    ("message", "registries"),
    [
        (
            "initializing source docker://a.example/r: reading manifest  in a.example/r: unauthorized",
            "a.example",
        ),
        ('docker://a.example/r: (Mirrors also failed: [Get "https://b:5000/v2/": EOF])', "b:5000"),
        ('failed to pull image "a.example/r:1": not found', "a.example"),
        ('Get "https://api-int:6443/api/v1/nodes": EOF', ""),
    ],
)
def test_pull_error_names_the_registries_that_were_tried(message, registries):
    assert list_failing_registries(message) == tuple(registries.split())


@pytest.mark.parametrize(
    ("journalctl", "lines"),
    [
        ("echo Successfully registered node; echo Attempting to register node", ("unregistered",)),
        ("echo Unable to register node; echo Successfully registered node", ("registered",)),
        (f"echo {AWAITS_WATCH}; echo Successfully registered node", ("not-watching",)),
        (
            f"echo {AWAITS_WATCH}; echo Successfully registered node; echo '\"Watching apiserver\"'",
            ("registered",),
        ),
        ("echo Failed to update lease", ()),
        ("exit 0", None),
        ("exit 1", None),
    ],
)
def test_last_message_about_the_registration_counts(tmp_path, journalctl, lines):
    host = StubHost(tmp_path, journalctl=journalctl)
    assert query_host_state(host, "m", build_registration_command(host.layout), timeout=1) == lines


@pytest.mark.parametrize(
    ("entry", "count"),
    [({"msg": "discarding uncommitted WAL entries", "number-of-discarded-entries": 12}, 12), ({}, None)],
)
def test_discarded_entries_are_counted_only_if_etcd_has_logged_them(tmp_path, entry, count):
    host = StubHost(tmp_path, crictl=f"case $1 in ps) echo a1;; *) echo '{json.dumps(entry)}' >&2;; esac")
    assert read_discarded_count(host, SimpleNamespace(host="m", layout=host.layout)) == count
