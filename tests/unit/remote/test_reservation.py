"""The reservation on a host, with a real shell. Only its own run, or one that has seen it, replaces it."""

import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import parse_full_probe, parse_quick_probe
from etcdtui.openshift.host.host_scripts import build_full_probe_script
from etcdtui.openshift.host.quick_probe import build_quick_probe_script
from etcdtui.openshift.host.reservation_state import format_reservation
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

TIMES = RequestTimes(0.0, 0.0)


@pytest.fixture
def layout(tmp_path):
    layout = Layout(root=str(tmp_path), sudo=())
    for path in ("proc/sys/kernel/random/boot_id", "etc/kubernetes/manifests/etcd-pod.yaml"):
        (tmp_path / path).parent.mkdir(parents=True)
        (tmp_path / path).write_text("first\n")
    return layout


def reserve(layout, run, version="", node="masternode1"):
    text = format_reservation(run, "jane@laptop", node, "first", 1.0) if node else ""
    argv = (
        "sh",
        "-c",
        load_script("locks/reserve"),
        "reserve",
        layout.resolve(layout.jobs),
        run,
        version,
        text,
    )
    return subprocess.check_output(argv, text=True) == "done\n"


def probe(layout):
    return parse_full_probe(
        subprocess.run(build_full_probe_script(layout), capture_output=True).stdout, TIMES
    )


def test_only_one_of_many_runs_replaces_the_version_that_all_have_seen(layout):
    assert reserve(layout, "old")
    version = probe(layout).reservation.version
    with ThreadPoolExecutor(8) as pool:
        results = list(pool.map(lambda number: reserve(layout, f"run-{number}", version), range(8)))
    assert results.count(True) == 1 and probe(layout).reservation.run == f"run-{results.index(True)}"


def test_run_renews_and_removes_its_own_reservation_but_not_another(layout):
    assert reserve(layout, "run-1") and reserve(layout, "run-1", node='a "$(node)"')
    assert not reserve(layout, "run") and not reserve(layout, "run", node="")
    assert probe(layout).reservation.node == 'a "$(node)"'
    assert reserve(layout, "run-1", node="") and probe(layout).reservation is None


def test_unreadable_file_counts_as_a_reservation_that_can_be_replaced_once_seen(layout, tmp_path):
    assert reserve(layout, "old")
    (tmp_path / "var/tmp/etcdtui/reservation").write_bytes(b"[" * 5000 + b"\nboot second\n\xff")
    facts = probe(layout)
    assert (facts.reservation.node, facts.boot_id, reserve(layout, "new")) == ("", "first", False)
    assert reserve(layout, "new", facts.reservation.version)


def test_quick_probe_sees_a_new_reservation_and_leaves_a_new_boot_to_the_full_one(layout, tmp_path):
    facts = probe(layout)

    def probe_quickly():
        output = subprocess.run(build_quick_probe_script(layout, facts), capture_output=True).stdout
        return parse_quick_probe(output, TIMES, facts)

    assert reserve(layout, "run") and probe_quickly().reservation.run == "run"
    (tmp_path / "proc/sys/kernel/random/boot_id").write_text("second\n")
    assert probe_quickly() is None
