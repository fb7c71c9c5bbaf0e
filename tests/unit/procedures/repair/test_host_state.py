"""What a repair reads on a host: the manifest's copies, chrony's state and the disk usage."""

import subprocess
from pathlib import Path

from etcdtui.model.cluster.storage.disk_contents import PathSize
from etcdtui.openshift.host.chrony import describe_time_source, parse_tracking
from etcdtui.openshift.host.disk_usage import parse_usage
from etcdtui.openshift.host.repair_scripts import (
    build_restore_manifest_command,
    build_state_script,
    parse_state,
)
from etcdtui.openshift.paths import Layout


def test_moved_manifest_is_found_and_copied_back(tmp_path: Path) -> None:
    layout = Layout(root=str(tmp_path), sudo=())
    for directory in (layout.manifests, "/home/core", f"{layout.resources}/etcd-pod-8", "/tmp"):
        Path(layout.resolve(directory)).mkdir(parents=True)
    revision = Path(layout.resolve(f"{layout.resources}/etcd-pod-8/etcd-pod.yaml"))
    revision.write_text('{"metadata":{"labels":{"revision":"8"}}}')
    moved = Path(layout.resolve("/home/core/etcd-pod.yaml"))
    moved.write_text("metadata:\n  labels:\n    revision: '8'\n")
    planted = Path(layout.resolve("/tmp/etcd-pod.yaml"))
    planted.write_text('{"metadata":{"labels":{"revision":"99"}}}')
    planted.chmod(0o666)
    for file in (revision, moved):
        file.chmod(0o600)

    def run_state_script() -> tuple[str, ...]:
        result = subprocess.run(build_state_script(layout), capture_output=True, text=True, check=True)
        return tuple(result.stdout.splitlines())

    state = parse_state(run_state_script())
    assert (
        not state.has_manifest
        and state.best_candidate is not None
        and state.best_candidate.path == str(moved)
    )
    command = build_restore_manifest_command(layout, state.best_candidate.path)
    subprocess.run(command, check=True)
    assert parse_state(run_state_script()).has_manifest and moved.exists()
    again = subprocess.run(command, capture_output=True, text=True, check=False)
    assert again.returncode != 0 and "already exists" in again.stderr


def test_chrony_tracking_output_is_parsed_and_described() -> None:
    text = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"
    assert describe_time_source(parse_tracking(text)) == "chrony follows ntp1, 90.5 s off"
    assert not parse_tracking("Reference ID    : 00000000 ()\nLeap status     : Not synchronised\n").server
    assert describe_time_source(parse_tracking("nonsense")) == "chrony has no time server"
    stale = parse_tracking(f"{text}Ref time (UTC)  : Fri Dec 18 09:00:00 2026\n", 1_797_599_400.0)
    assert (
        stale.is_unsynchronized
        and describe_time_source(stale) == "chrony has not heard from ntp1 for 4 hours and 10 minutes"
    )


def test_disk_usage_omits_the_parent_of_a_listed_directory() -> None:
    lines = (
        "old 2048\t/var/lib/etcd-replaced-x",
        "folder 900\t/var",
        "folder 800\t/var/log",
        "folder x\t/odd",
    )
    usage = parse_usage(lines)
    assert usage.old_member_data == (PathSize("/var/lib/etcd-replaced-x", 2 << 20),)
    assert usage.contents.directories == (PathSize("/var/log", 800 * 1024),)
