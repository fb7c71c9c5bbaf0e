"""Releases are identified by their scripts and by ClusterVersion. Unknown releases are not guessed."""

from __future__ import annotations

import re
import subprocess

import pytest

from etcdtui.lab import host_files
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.openshift import csrs, releases
from etcdtui.openshift.releases import (
    OPERATOR_SCRIPT_MARKER,
    RESTORE_SCRIPT_NAME,
    RestoreScriptVariant,
    RevisionBump,
)

HEAD = f"#!/usr/bin/env bash\n### {OPERATOR_SCRIPT_MARKER}. DO NOT edit.\n"
ALL = 'STATIC_POD_CONTAINERS=("etcd" "etcdctl" "etcd-metrics" "kube-apiserver" "kube-scheduler")\n'
ETCD = 'ETCD_STATIC_POD_CONTAINERS=("etcd" "etcdctl" "etcd-metrics" "etcd-readyz")\n'
AUX = 'AUX_STATIC_POD_CONTAINERS=("kube-controller-manager" "kube-apiserver" "kube-scheduler")\n'
CHECK = 'check_snapshot_status "${SNAPSHOT_FILE}"\n'
SWITCH = 'if [ -z "${ETCD_ETCDCTL_RESTORE}" ]; then true; fi\n'
ON_REQUEST = 'if [ -n "${ETCD_ETCDCTL_RESTORE_ENABLE_BUMP}" ]; then true; fi\n'
REV = 'ETCD_STATIC_POD_CONTAINERS=("etcd" "etcdctl" "etcd-rev")\n'

FIRST = HEAD + ALL
CHECKED = HEAD + ALL + CHECK
TWO_LISTS = HEAD + ETCD + AUX + CHECK + SWITCH
REQUESTED = TWO_LISTS + ON_REQUEST
NEWEST = HEAD + REV + CHECK + SWITCH


def on_a_lab(name: str) -> dict[str, str]:
    era = LAB_RELEASES[name]
    return {script: host_files.load_release_script(era, source) for script, source in era.scripts.items()}


@pytest.mark.parametrize(
    ("text", "way", "bump"),
    [
        (FIRST, RestoreScriptVariant.ALL_UNCHECKED, RevisionBump.NEVER),
        (CHECKED, RestoreScriptVariant.ALL_CHECKED, RevisionBump.NEVER),
        (TWO_LISTS, RestoreScriptVariant.ETCD_FIRST, RevisionBump.NEVER),
        (REQUESTED, RestoreScriptVariant.ETCD_FIRST, RevisionBump.ON_REQUEST),
        (NEWEST, RestoreScriptVariant.ETCD_ONLY, RevisionBump.ALWAYS),
    ],
)
def test_the_ways_of_restoring(text: str, way: RestoreScriptVariant, bump: RevisionBump) -> None:
    script = releases.parse_restore_script(text)
    assert script is not None and (script.variant, script.bump) == (way, bump)


def test_the_containers_are_read_and_not_known_by_heart() -> None:
    found = releases.parse_restore_script(REQUESTED)
    assert found is not None
    assert found.containers == (
        "etcd",
        "etcdctl",
        "etcd-metrics",
        "etcd-readyz",
        "kube-controller-manager",
        "kube-apiserver",
        "kube-scheduler",
    )
    assert found.stops_all_pods


@pytest.mark.parametrize(
    ("name", "way", "bump"),
    [
        ("4.5", RestoreScriptVariant.ALL_UNCHECKED, RevisionBump.NEVER),
        ("4.10", RestoreScriptVariant.ALL_CHECKED, RevisionBump.NEVER),
        ("4.12", RestoreScriptVariant.ETCD_FIRST, RevisionBump.ON_REQUEST),
        ("4.16", RestoreScriptVariant.ETCD_FIRST, RevisionBump.ON_REQUEST),
        ("4.19", RestoreScriptVariant.ETCD_ONLY, RevisionBump.ALWAYS),
        ("newest", RestoreScriptVariant.ETCD_ONLY, RevisionBump.ALWAYS),
    ],
)
def test_the_scripts_of_every_lab_are_those_of_its_release(
    name: str, way: RestoreScriptVariant, bump: RevisionBump
) -> None:
    script = releases.parse_restore_script(on_a_lab(name)[RESTORE_SCRIPT_NAME])
    assert script is not None and (script.variant, script.bump) == (way, bump)
    # The script waits for every container that the etcd pod has in that release.
    assert set(LAB_RELEASES[name].containers) <= set(script.containers)


@pytest.mark.parametrize("name", list(LAB_RELEASES))
def test_a_script_of_a_lab_is_whole(name: str) -> None:
    for script, text in {
        **on_a_lab(name),
        "tools": host_files.load_release_script(LAB_RELEASES[name], "etcd-common-tools"),
    }.items():
        assert not re.search(r"^ *#(if|unless|else|end)\b", text, re.MULTILINE), script
        subprocess.run(["bash", "-n"], input=text, text=True, check=True)


@pytest.mark.parametrize(
    ("version", "guard", "path"),
    [
        ("4.5.0", False, csrs.V1BETA1_PATH),
        ("4.9.59", False, csrs.V1_PATH),
        ("4.10.0", True, csrs.V1_PATH),
        ("4.12.0-rc.1", True, csrs.V1_PATH),
        ("4.23.1", True, csrs.V1_PATH),
    ],
)
def test_what_the_operator_of_a_release_needs(version: str, guard: bool, path: str) -> None:
    era = releases.get_release_features(version)
    assert (era.has_quorum_guard, era.needs_secret_deletion, era.csr_path) == (guard, True, path)


@pytest.mark.parametrize("version", ["", "next", "4", "4.x", "4.4.1", "3.11.0"])
def test_an_unknown_version_is_not_guessed(version: str) -> None:
    assert releases.get_release_features(version) == releases.ReleaseFeatures(
        has_quorum_guard=None, needs_secret_deletion=None, csr_path=""
    )


@pytest.mark.parametrize("text", [HEAD, HEAD + ALL + SWITCH, HEAD + REV, HEAD + "# " + ALL])
def test_a_script_of_an_unknown_kind(text: str) -> None:
    assert releases.parse_restore_script(text) is None
