"""Recognising a host's restore script from its content."""

import subprocess
from pathlib import Path

import pytest

import etcdtui.lab
from etcdtui.errors import NotAllowed, UnexpectedOutput
from etcdtui.lab import host_files
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.releases import RestoreScriptVariant, RevisionBump
from etcdtui.openshift.restore_scripts import (
    build_report_script,
    can_restore_quorum,
    list_missing_script_inputs,
    parse_report,
    recognise_restore_script,
)
from tests.support.programs_path import make_path_without

FILES = Path(etcdtui.lab.__file__).parent / "files"
SCRIPT = (FILES / "cluster-restore.sh").read_text()
TOOLS = (FILES / "etcd-common-tools").read_text().replace("@ROOT@", "")

OLDEST_SCRIPT, NEWEST_SCRIPT = (
    host_files.load_release_script(LAB_RELEASES[e], LAB_RELEASES[e].scripts["cluster-restore.sh"])
    for e in ("4.5", "newest")
)


def test_script_that_stops_all_pods_is_recognised_with_its_directories():
    recognised = recognise_restore_script("masternode1", SCRIPT, TOOLS)
    assert recognised.traits.variant is RestoreScriptVariant.ETCD_FIRST
    assert (
        recognised.stopped_manifests_directory == "/home/core/assets/manifests-stopped"
        and recognised.old_data_directory == "/var/lib/etcd-backup"
    )
    assert recognised.traits.containers == (
        *("etcd", "etcdctl", "etcd-metrics", "etcd-readyz"),
        *("kube-controller-manager", "kube-apiserver", "kube-scheduler"),
    )


def test_oldest_script_has_no_snapshot_check_and_no_readyz_container():
    recognised = recognise_restore_script("masternode1", OLDEST_SCRIPT, TOOLS)
    assert (
        recognised.traits.variant is RestoreScriptVariant.ALL_UNCHECKED
        and recognised.traits.bump is RevisionBump.NEVER
    )
    assert (
        "etcd-readyz" not in recognised.traits.containers and "kube-apiserver" in recognised.traits.containers
    )


def test_newest_script_stops_only_etcd_and_bumps_the_revision():
    recognised = recognise_restore_script("masternode1", NEWEST_SCRIPT, TOOLS)
    assert (
        recognised.traits.variant is RestoreScriptVariant.ETCD_ONLY
        and recognised.traits.bump is RevisionBump.ALWAYS
        and not recognised.traits.stops_all_pods
    )
    assert recognised.traits.containers[-2:] == ("etcd-rev", "etcd-backup-server")
    with pytest.raises(NotAllowed, match="does not recognise"):
        recognise_restore_script("masternode1", NEWEST_SCRIPT.replace("snapshot*.db", "my.db"), TOOLS)


@pytest.mark.parametrize(
    ("script", "tools", "expected"),
    [
        ("", TOOLS, "no cluster-restore.sh"),
        (SCRIPT, "", "no etcd-common-tools"),
        ("#!/bin/sh\nmy-own-restore\n", TOOLS, "does not recognise"),
        (SCRIPT.replace("Created by", "After"), TOOLS, "does not recognise"),
        (SCRIPT.replace("kube-scheduler-pod.yaml", "other.yaml"), TOOLS, "does not recognise"),
        (SCRIPT, TOOLS.replace("MANIFEST_STOPPED_DIR", "ELSEWHERE"), "does not recognise"),
    ],
)
def test_missing_or_unknown_restore_script_is_refused(script, tools, expected):
    with pytest.raises(NotAllowed, match=expected):
        recognise_restore_script("masternode1", script, tools)


def test_host_report_lists_scripts_data_and_disk_space(tmp_path):
    layout = Layout(root=str(tmp_path), sudo=())
    tools = TOOLS.replace('"/var/lib/etcd-backup"', f'"{tmp_path}/var/lib/etcd-backup"')
    for path, text in ((layout.restore_script, SCRIPT), (f"{layout.etcd_scripts}/etcd-common-tools", tools)):
        file = tmp_path / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    for name in ("quorum-restore.sh", "disable-etcd.sh"):
        (tmp_path / "usr/local/bin" / name).write_text(
            host_files.load_release_script(LAB_RELEASES["newest"], name)
        )
    pod = tmp_path / layout.host_certificates.lstrip("/") / "configmaps/restore-etcd-pod"
    pod.mkdir(parents=True)
    (pod / "quorum-restore-pod.yaml").write_text("kind: Pod")
    member = tmp_path / "var/lib/etcd/member"
    member.mkdir(parents=True)
    (member / "db").write_bytes(b"x" * 300_000)
    (member.parent / "revision.json").write_text("{}")
    for name in ("var/lib/etcd/member-replaced-1", "var/lib/etcd/.hidden", "var/lib/etcd-backup/member"):
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "db").write_bytes(b"x" * 500_000)
    output = subprocess.run(
        build_report_script(layout, "masternode1", "127.0.0.1"), capture_output=True, text=True, check=True
    ).stdout
    report = parse_report(output)
    assert recognise_restore_script("here", report.script, report.tools).traits.stops_all_pods
    assert report.related_files == {"quorum-restore.sh", "disable-etcd.sh", "quorum-restore-pod.yaml"}
    assert can_restore_quorum(report)
    assert set(report.entries) == {"member", "revision.json", "member-replaced-1", ".hidden"}
    assert 1_000_000 <= report.other_files_size < 1_400_000 and 500_000 <= report.old_data_size < 700_000
    assert report.data_size is not None and report.data_size >= 300_000
    assert set(report.disks) == {"data", "parent", "folder", "kept"} and report.disks["data"][0] > 0
    assert report.certificates == {}
    assert "it has no peer and serving certificate for masternode1" in list_missing_script_inputs(
        report, "masternode1"
    )


def test_certificates_are_not_checked_and_no_obstacle_on_a_host_without_openssl(tmp_path):
    layout = Layout(root=str(tmp_path), sudo=())
    secrets = Path(layout.resolve(layout.host_certificates)) / "secrets/etcd-all-certs"
    secrets.mkdir(parents=True)
    for kind in ("peer", "serving"):
        (secrets / f"etcd-{kind}-masternode1.crt").touch()
    environment = {"PATH": make_path_without("openssl", tmp_path / "bin")}
    argv = build_report_script(layout, "masternode1", "127.0.0.1")
    report = parse_report(subprocess.check_output(argv, text=True, env=environment))
    assert not report.are_certificates_checked
    assert "certificate" not in " ".join(list_missing_script_inputs(report, "masternode1"))


def test_custom_scripts_with_openshift_names_are_ignored(tmp_path):
    layout = Layout(root=str(tmp_path), sudo=())
    directory = tmp_path / "usr/local/bin"
    directory.mkdir(parents=True)
    for name in ("quorum-restore.sh", "disable-etcd.sh"):
        (directory / name).write_text("#!/bin/sh\nrm -rf /var/lib/etcd\n")
    output = subprocess.run(
        build_report_script(layout, "masternode1", "127.0.0.1"), capture_output=True, text=True, check=True
    ).stdout
    report = parse_report(output)
    assert not report.related_files and not can_restore_quorum(report)


def test_truncated_report_raises_unexpected_output():
    with pytest.raises(UnexpectedOutput):
        parse_report("etcdtui restore\nhostname masternode1\n")
