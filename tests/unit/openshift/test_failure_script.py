"""The script that collects evidence from a failing host, run by a real shell with stub programs."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.cluster.probes.host_evidence import NOT_INSTALLED, HostEvidence, PodContainer
from etcdtui.openshift.host.failure_output import parse_host_evidence
from etcdtui.openshift.host.probe_scripts import build_failure_script
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.pod_containers import list_pod_containers
from etcdtui.shell import load_script
from tests.support.containers import format_stub
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT

needs_linux = pytest.mark.skipif(sys.platform != "linux", reason="the script reads /proc")


def write_file(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def collect_evidence(root: Path, seconds: int = 30, **stubs: str) -> HostEvidence:
    """Run the script below ``root``. A program without a stub fails."""
    for name in ("crictl", "systemctl", "journalctl", "ip", "uname"):
        write_file(root / "bin" / name, format_stub(name, stubs.get(name, "exit 1")))
        (root / "bin" / name).chmod(0o755)
    layout = Layout(root=str(root), sudo=())
    environment = {"PATH": f"{root}/bin:{os.environ['PATH']}"}
    result = subprocess.run(
        build_failure_script(layout, seconds), capture_output=True, timeout=WAIT_TIMEOUT, env=environment
    )
    return parse_host_evidence(result.stdout, "m", layout)


@needs_linux
def test_queries_that_hang_are_recorded_as_not_checked(tmp_path):
    hang = "exec sleep 600"
    evidence = collect_evidence(tmp_path, 1, crictl=hang, systemctl=hang, journalctl=hang, ip=hang)
    assert evidence.runtime_timed_out and not (evidence.mounts and evidence.mounts.units_checked)
    assert evidence.containers is evidence.failed_units is evidence.addresses is None
    assert evidence.kernel_messages is evidence.kubelet_errors is evidence.is_manifest_edited is None


@needs_linux
@parametrize_by_tier(
    ("pod_name", "hostname", "name", "is_init"),
    [("etcd-m", "m", "setup", True), ("etcd-m.example.com", "m", "setup", True),
     ("etcd", "m", "etcd", False), ("etcd-m", "localhost", "etcd-ensure-env-vars", True),
     ("etcd-m", "m", "etcd-backup-server", False)], quick=[0, 2],
)  # fmt: skip
def test_newest_containers_of_the_etcd_pod_are_read_and_other_pods_are_ignored(
    tmp_path, pod_name, hostname, name, is_init
):
    jobs = [("b1", "backup", "etcd-backup-291"), ("b2", "setup", "etcd-backup-291")]
    rows = [*jobs, ("a1", name, pod_name), ("a2", name, pod_name), ("a3", "guard", "etcd-guard-m")]
    listed = [
        {"id": id_, "labels": {"io.kubernetes.container.name": name, "io.kubernetes.pod.name": pod}}
        for id_, name, pod in [*rows, ("a4", "installer", "installer-7-m")]
    ]
    write_file(tmp_path / "ps", json.dumps({"containers": listed}, indent=2))
    status = {"state": "CONTAINER_EXITED", "exitCode": 3, "message": 'no "such", file'}
    write_file(tmp_path / "inspect", json.dumps({"status": status}, indent=2))
    crictl = f'case $1 in logs) printf "from $4";; *) cat {tmp_path}/$1;; esac'
    (container,) = collect_evidence(tmp_path, crictl=crictl, uname=f"echo {hostname}").containers
    assert (container.name, container.is_init, container.exit_code) == (name, is_init, 3)
    assert (container.last_lines, container.message) == (("from a1",), 'no "such", file')


@needs_linux
def test_containers_are_read_one_at_a_time_and_completed_ones_without_their_logs(tmp_path):
    labels = {"io.kubernetes.pod.name": "etcd-m"}
    listed = [
        {"id": f"a{n}", "labels": {"io.kubernetes.container.name": f"c{n}", **labels}} for n in range(8)
    ]
    write_file(tmp_path / "ps", json.dumps({"containers": listed}, indent=2))
    status = {"state": "CONTAINER_EXITED", "exitCode": 0, "reason": "Completed"}
    write_file(tmp_path / "inspect", json.dumps({"status": status}, indent=2))
    crictl = f"cd {tmp_path}; echo begin $1 >>calls; cat $1; echo end >>calls"
    containers = collect_evidence(tmp_path, crictl=crictl, uname="echo m").containers
    assert [container.exit_code for container in containers] == [0] * 8
    assert (tmp_path / "calls").read_text() == "begin ps\nend\n" + "begin inspect\nend\n" * 8


@needs_linux
def test_only_recent_errors_are_taken_from_the_journal(tmp_path):
    now = int(time.time())
    lines = [
        f"{now - 9000}.1 m kernel: old I/O error",
        f"{now}.1 m kernel: link is up",
        f"{now}.1 m kernel: Out of memory: Killed process 7 (etcd)",
        f"{now}.1 m kubelet[9]: E0101 00:00:00.1 9 file.go:1] cannot parse etcd-pod.yaml",
    ]
    write_file(tmp_path / "journal", "\n".join(lines))
    evidence = collect_evidence(tmp_path, journalctl=f"cat {tmp_path}/journal")
    assert [message.text for message in evidence.kernel_messages] == [
        "Out of memory: Killed process 7 (etcd)"
    ]
    assert [message.text for message in evidence.kubelet_errors] == ["cannot parse etcd-pod.yaml"]


@needs_linux
@pytest.mark.parametrize(("options", "is_missing"), [("defaults", True), ("noauto", False)])
def test_filesystem_in_fstab_above_the_data_directory_is_expected_to_be_mounted(
    tmp_path, options, is_missing
):
    write_file(tmp_path / "etc/fstab", f"/dev/x /var/lib xfs {options} 0 0\n/dev/y /srv xfs defaults 0 0\n")
    mounts = collect_evidence(tmp_path.resolve(), systemctl="echo LoadState=not-found").mounts
    assert mounts.missing_path == (f"{tmp_path.resolve()}/var/lib" if is_missing else "")


@needs_linux
@parametrize_by_tier(
    ("text", "is_edited"), [("seven", False), ('{"revision":"0"}', False), ("changed", True)], quick=[0, 2]
)
def test_manifest_counts_as_edited_if_it_equals_no_revision(tmp_path, text, is_edited):
    write_file(tmp_path / "etc/kubernetes/manifests/etcd-pod.yaml", text)
    for number, copy in ((7, "seven"), (8, '{"revision":"8"}')):
        write_file(tmp_path / f"etc/kubernetes/static-pod-resources/etcd-pod-{number}/etcd-pod.yaml", copy)
    assert collect_evidence(tmp_path).is_manifest_edited is is_edited


@needs_linux
@parametrize_by_tier(
    ("directory", "is_moved"),
    [("etcd/member.old", True), ("etcd.old/member", True), ("etcd/member", False),
     ("etcd-backup/member", False), ("etcd/member-replaced-2026-12-27_031500", False),
     ("etcd-replaced-2026-12-27_031500-2", False), ("etcd-before-20261227-031500/member", False),
     ("etcd-restore-20261227-031500", False), ("etcd/member-removed-archive-2026-12-27-031500", False),
     ("etcd-leftover-member-removed-archive-2026-12-27-031500", False),
     ("etcd/member.bak-20261227", True), ("etcd/member-backup", True), ("etcd-before-resize/member", True)],
    quick=[0, 1],
)  # fmt: skip
def test_database_counts_as_moved_unless_it_is_in_place_or_superseded(tmp_path, directory, is_moved):
    write_file(tmp_path / "var/lib" / directory / "snap/db", "data")
    assert bool(collect_evidence(tmp_path).moved_data) is is_moved


@needs_linux
def test_files_that_the_documented_restore_has_moved_are_found_at_any_age(tmp_path):
    for name in ("etcd/member/snap/db", "etcd-pod.yaml"):
        write_file(tmp_path / "tmp" / name, "data")
    os.utime(tmp_path / "tmp/etcd/member/snap/db", (1e9, 1e9))
    evidence = collect_evidence(tmp_path)
    assert evidence.moved_data == f"{tmp_path}/tmp/etcd/member"
    assert evidence.moved_manifests == (f"{tmp_path}/tmp/etcd-pod.yaml",)
    listing = ("sh", "-c", load_script("restore/databases"), "-", tmp_path / "var/lib/etcd", tmp_path)
    assert f"{evidence.moved_data}/snap/db".encode() in subprocess.check_output(listing)


@needs_linux
def test_recent_data_in_tmp_is_not_offered_beside_a_newer_superseded_database(tmp_path):
    for directory in ("tmp/etcd", "var/lib/etcd-backup"):
        write_file(tmp_path / directory / "member/snap/db", "data")
    older = tmp_path / "tmp/etcd/member/snap/db"
    os.utime(older, (older.stat().st_mtime - 600,) * 2)
    assert not collect_evidence(tmp_path).moved_data


@needs_linux
def test_link_in_tmp_is_not_taken_for_moved_data(tmp_path):
    write_file(tmp_path / "tmp/planted/member/snap/db", "data")
    (tmp_path / "tmp/etcd").symlink_to("planted")
    assert not collect_evidence(tmp_path).moved_data


@needs_linux
@pytest.mark.parametrize("is_known", [True, False])
def test_unit_or_program_is_absent_only_if_the_host_says_so(tmp_path, is_known):
    stubs = {"systemctl": "echo LoadState=not-found", "crictl": "exit 127"} if is_known else {}
    evidence = collect_evidence(tmp_path, **stubs)
    assert (evidence.runtime_state == NOT_INSTALLED) is evidence.lacks_crictl is is_known


@pytest.mark.parametrize(
    ("mounted", "read_only", "undeclared"),
    [
        (["/ overlay ro ro", "/var xfs rw rw"], "", ""),
        (["/ xfs rw rw", "/var xfs rw ro"], "/var", ""),
        (["/var xfs ro ro", "/var xfs rw rw", "/var/lib/etcd tmpfs rw rw"], "", "/var/lib/etcd"),
    ],
)
def test_only_the_mount_that_holds_the_data_is_judged(mounted, read_only, undeclared):
    lines = ["etcdtui failure", "data-path /var/lib/etcd", *(f"mounted {line}" for line in mounted)]
    mounts = parse_host_evidence("\n".join([*lines, "mounted-status 0"]).encode(), "m", Layout()).mounts
    assert (mounts.read_only_path, mounts.undeclared_path) == (read_only, undeclared)


KEYWORDS = ["date", "uptime", "memory", "units", "addresses", "kernel", "container", "inspect:0", "mounted"]


@given(st.lists(st.tuples(st.sampled_from([*KEYWORDS, "database", "mount-point"]), st.text(max_size=30))))
def test_any_output_is_parsed_without_control_characters(lines):
    statuses = [f"{keyword}-status 0" for keyword in (*KEYWORDS, "containers")]
    output = "\n".join(["etcdtui failure", *statuses, *(f"{keyword} {text}" for keyword, text in lines)])
    evidence = parse_host_evidence(output.encode(), "m", Layout())
    names = [*evidence.failed_units, *(container.name for container in evidence.containers)]
    assert not any(character < " " for name in names for character in name)


def test_container_in_back_off_has_the_exit_of_its_last_run():
    status = {
        "name": "setup",
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}},
    }
    waiting = {"name": "etcd", "state": {"waiting": {"reason": "PodInitializing"}}}
    init, etcd = list_pod_containers(
        {"status": {"initContainerStatuses": [status], "containerStatuses": [waiting]}}
    )
    assert init.is_init and init.has_failed and init.reason == "OOMKilled"
    assert not etcd.has_failed and etcd.reason == "PodInitializing"


@needs_linux
def test_routine_kubelet_errors_do_not_crowd_out_the_others(tmp_path):
    now = int(time.time())
    errors = [
        "Eviction manager failed",
        '"Failed creating a mirror pod" pod="openshift-etcd/etcd-m"',
        '"Failed to ensure lease exists, will retry" interval="1s"',
        '"Failed to update lease"',
    ]
    lines = [
        f"{now - 9 + index}.1 m kubelet[9]: E0101 00:00:00.1 9 file.go:1] {error}"
        for index, error in enumerate(errors)
    ]
    write_file(tmp_path / "journal", "\n".join(lines))
    evidence = collect_evidence(tmp_path, journalctl=f"cat {tmp_path}/journal")
    selected = [(error.text, error.is_routine) for error in evidence.kubelet_errors]
    assert selected == [(errors[0], False), (errors[3], True)]


@needs_linux
def test_errors_of_a_healthy_kubelet_are_dropped_and_no_flood_displaces_a_real_one(tmp_path):
    status_error = '"ContainerStatus from runtime service failed" err="rpc error: code = '
    real = f'{status_error}DeadlineExceeded desc = context deadline exceeded"'
    flood = [
        f'E0101 00:00:00.1 9 log.go:32] {status_error}NotFound desc = could not find container"',
        "W0101 00:00:00.1 9 manager.go:1] Failed to process watch event {}: Error finding container a",
        'E0101 00:00:00.1 9 cpu_manager.go:1] "RemoveStaleState: removing container" podUID="1"',
        'E0101 00:00:00.1 9 provider.go:1] "Partial failure issuing cadvisor.ContainerInfoV2" err="partial"',
        'E0101 00:00:00.1 9 controller.go:1] "Failed to update lease"',
    ]
    entries = [(60, f"E0101 00:00:00.1 9 log.go:32] {real}"), *((5, line) for line in flood * 25)]
    errors = collect_evidence(tmp_path, journalctl=stub_journal(tmp_path, entries)).kubelet_errors
    assert [(error.text, error.is_routine) for error in errors] == [
        (real, False),
        ('"Failed to update lease"', True),
    ]


@needs_linux
@pytest.mark.tier("ci")
@pytest.mark.parametrize(("scope", "addresses"), [("link", ("10.0.0.3",)), ("global", None)])
def test_many_interfaces_never_hide_the_address_of_the_host(tmp_path, scope, addresses):
    others = [f"{number}: veth inet6 fe80::{number}/64 scope {scope}" for number in range(3, 300)]
    write_file(tmp_path / "addresses", "\n".join(["2: eth0 inet 10.0.0.3/24 scope global", *others]))
    assert collect_evidence(tmp_path, ip=f'grep "scope $5" {tmp_path}/addresses').addresses == addresses


def stub_journal(root: Path, entries: list[tuple[int, str]]) -> str:
    """Return a journalctl for (age, text) entries. Like the real one, it counts lines from --since on."""
    write_file(
        root / "journal", "".join(f"{int(time.time()) - age}.0 m unit: {text}\n" for age, text in entries)
    )
    return (
        "case $* in *--since*) cut=head;; *) cut=tail;; esac\n"
        f'while [ "$1" != -n ]; do shift; done; $cut -n "$2" {root}/journal'
    )


@needs_linux
@pytest.mark.tier("ci")
def test_busy_journal_is_read_from_its_end_and_says_how_far_back(tmp_path):
    kills = [(9, f"Out of memory: Killed process 7 ({name})") for name in ("etcd", *"abcdef")]
    entries = [*[(100, "routine")] * 3000, *kills, (1, "Error: the newest")]
    evidence = collect_evidence(tmp_path, journalctl=stub_journal(tmp_path, entries))
    assert [error.text for error in evidence.kubelet_errors] == ["Error: the newest"]
    assert "(etcd)" in evidence.kernel_messages[0].text
    assert evidence.kernel_log_seconds <= evidence.kubelet_log_seconds < 200


@needs_linux
@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("age", "pod", "reason", "is_reported"),
    [
        (5, "etcd-m", "ImagePullBackOff", True),
        (600, "etcd-m", "ImagePullBackOff", False),
        (5, "etcd-backup-7", "ImagePullBackOff", False),
        (5, "etcd-m", "CrashLoopBackOff", False),
    ],
)
def test_container_that_cannot_be_created_is_taken_from_the_kubelet(tmp_path, age, pod, reason, is_reported):
    error = (
        r'E0101 00:00:00.1 9 pod_workers.go:1] "Error syncing pod, skipping" err="failed to '
        rf'\"StartContainer\" for \"setup\" with {reason}: \"{"x" * 700}\"" '
        f'pod="openshift-etcd/{pod}" podUID="1"'
    )
    journalctl = stub_journal(tmp_path, [(age, error)])
    containers = collect_evidence(tmp_path, journalctl=journalctl, crictl="true", uname="echo m").containers
    assert containers == ((PodContainer("setup", "waiting", True, reason=reason),) if is_reported else ())


@needs_linux
def test_last_warnings_before_the_boot_are_quoted_from_the_log_file(tmp_path):
    directory = tmp_path / "var/log/pods/openshift-etcd_etcd-m_1/etcd"
    lines = [
        f'2020-09-13T12:26:40.1+00:00 stderr F {{"level":"{level}","msg":"{message}"}}\n'
        for level, message in (("warn", "slow fdatasync"), ("info", "routine"), ("info", "last"))
    ]
    write_file(directory / "0.log", "".join(lines) + "\0" * 50)
    os.utime(directory / "0.log", (1.6e9, 1.6e9))
    write_file(directory / "1.log", lines[1])
    assert [line.text for line in collect_evidence(tmp_path).log_before_boot] == ["slow fdatasync", "last"]


CRIO_DATA = Path(__file__).parents[2] / "data/crio"


@needs_linux
@pytest.mark.parametrize(("age", "registries"), [(0, ("registry.example.com",)), (900, None)])
def test_sandbox_that_cannot_pull_its_image_names_the_registry_while_it_lasts(tmp_path, age, registries):
    _, line = (CRIO_DATA / "kubelet-no-image.txt").read_text().split(" ", 1)
    write_file(tmp_path / "journal", f"{time.time() - age:.6f} {line}")
    failure = collect_evidence(tmp_path, journalctl=f"cat {tmp_path}/journal").pull_failure
    assert (failure and failure.registries) == registries
    assert failure is None or failure.message.endswith("connection refused")


@needs_linux
def test_pull_error_of_a_sandbox_is_over_once_the_host_has_that_image(tmp_path):
    _, line = (CRIO_DATA / "kubelet-no-image.txt").read_text().split(" ", 1)
    write_file(tmp_path / "journal", f"{time.time():.6f} {line}")
    crictl = '[ "$*" = "inspecti registry.example.com/pod:1" ]'
    assert (
        collect_evidence(tmp_path, journalctl=f"cat {tmp_path}/journal", crictl=crictl).pull_failure is None
    )


@needs_linux
def test_queued_runtime_names_the_unit_that_it_waits_for_and_its_registry(tmp_path):
    error = 'Error: initializing source docker://a.example/r@sha256:12: Get "https://b.example/v2/": EOF'
    write_file(tmp_path / "journal", f"{time.time():.6f} m bash[7]: {error}")
    stubs = {
        "systemctl": f"[ $1 = list-jobs ] && cat {CRIO_DATA}/list-jobs.txt",
        "journalctl": f"case $* in *nodeip*) cat {tmp_path}/journal;; esac",
    }
    evidence = collect_evidence(tmp_path, **stubs)
    assert evidence.awaited_units == ("nodeip-configuration.service",)
    assert evidence.pull_failure.registries == ("b.example",) and evidence.awaited_output.endswith("EOF")
    with (tmp_path / "journal").open("a") as journal:
        journal.write(f"\n{time.time():.6f} m bash[7]: Copying blob sha256:34\n")
    assert collect_evidence(tmp_path, **stubs).pull_failure is None


@needs_linux
def test_kubelet_without_a_journal_is_not_checked_rather_than_free_of_errors(tmp_path):
    assert collect_evidence(tmp_path, journalctl="exit 0").kubelet_errors is None
    started = stub_journal(tmp_path, [(60, "Started Kubernetes Kubelet.")])
    assert collect_evidence(tmp_path, journalctl=started).kubelet_errors == ()
