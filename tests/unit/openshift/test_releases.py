"""Releases are identified by their scripts and by ClusterVersion. Unknown releases are not guessed."""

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

HEADER = f"#!/usr/bin/env bash\n### {OPERATOR_SCRIPT_MARKER}. DO NOT edit.\n"
ALL_CONTAINERS = 'STATIC_POD_CONTAINERS=("etcd" "etcdctl" "etcd-metrics" "kube-apiserver" "kube-scheduler")\n'
ETCD_CONTAINERS = 'ETCD_STATIC_POD_CONTAINERS=("etcd" "etcdctl" "etcd-metrics" "etcd-readyz")\n'
AUX_CONTAINERS = 'AUX_STATIC_POD_CONTAINERS=("kube-controller-manager" "kube-apiserver" "kube-scheduler")\n'
SNAPSHOT_CHECK = 'check_snapshot_status "${SNAPSHOT_FILE}"\n'
ETCDCTL_RESTORE_SWITCH = 'if [ -z "${ETCD_ETCDCTL_RESTORE}" ]; then true; fi\n'
BUMP_SWITCH = 'if [ -n "${ETCD_ETCDCTL_RESTORE_ENABLE_BUMP}" ]; then true; fi\n'
CONTAINERS_WITH_ETCD_REV = 'ETCD_STATIC_POD_CONTAINERS=("etcd" "etcdctl" "etcd-rev")\n'

OLDEST_SCRIPT = HEADER + ALL_CONTAINERS
CHECKED_SCRIPT = HEADER + ALL_CONTAINERS + SNAPSHOT_CHECK
TWO_LIST_SCRIPT = HEADER + ETCD_CONTAINERS + AUX_CONTAINERS + SNAPSHOT_CHECK + ETCDCTL_RESTORE_SWITCH
OPTIONAL_BUMP_SCRIPT = TWO_LIST_SCRIPT + BUMP_SWITCH
NEWEST_SCRIPT = HEADER + CONTAINERS_WITH_ETCD_REV + SNAPSHOT_CHECK + ETCDCTL_RESTORE_SWITCH


def load_lab_scripts(name: str) -> dict[str, str]:
    release = LAB_RELEASES[name]
    return {
        script: host_files.load_release_script(release, source) for script, source in release.scripts.items()
    }


@pytest.mark.parametrize(
    ("text", "variant", "bump"),
    [
        (OLDEST_SCRIPT, RestoreScriptVariant.ALL_UNCHECKED, RevisionBump.NEVER),
        (CHECKED_SCRIPT, RestoreScriptVariant.ALL_CHECKED, RevisionBump.NEVER),
        (TWO_LIST_SCRIPT, RestoreScriptVariant.ETCD_FIRST, RevisionBump.NEVER),
        (OPTIONAL_BUMP_SCRIPT, RestoreScriptVariant.ETCD_FIRST, RevisionBump.ON_REQUEST),
        (NEWEST_SCRIPT, RestoreScriptVariant.ETCD_ONLY, RevisionBump.ALWAYS),
    ],
)
def test_restore_script_variant_and_revision_bump_are_detected(text, variant, bump):
    script = releases.parse_restore_script(text)
    assert script is not None and (script.variant, script.bump) == (variant, bump)


def test_container_names_are_read_from_the_script():
    script = releases.parse_restore_script(OPTIONAL_BUMP_SCRIPT)
    assert script is not None
    assert script.containers == (
        "etcd",
        "etcdctl",
        "etcd-metrics",
        "etcd-readyz",
        "kube-controller-manager",
        "kube-apiserver",
        "kube-scheduler",
    )
    assert script.stops_all_pods


@pytest.mark.parametrize(
    ("name", "variant", "bump"),
    [
        ("4.5", RestoreScriptVariant.ALL_UNCHECKED, RevisionBump.NEVER),
        ("4.10", RestoreScriptVariant.ALL_CHECKED, RevisionBump.NEVER),
        ("4.12", RestoreScriptVariant.ETCD_FIRST, RevisionBump.ON_REQUEST),
        ("4.16", RestoreScriptVariant.ETCD_FIRST, RevisionBump.ON_REQUEST),
        ("4.19", RestoreScriptVariant.ETCD_ONLY, RevisionBump.ALWAYS),
        ("newest", RestoreScriptVariant.ETCD_ONLY, RevisionBump.ALWAYS),
    ],
)
def test_lab_restore_script_matches_the_variant_of_its_release(name, variant, bump):
    script = releases.parse_restore_script(load_lab_scripts(name)[RESTORE_SCRIPT_NAME])
    assert script is not None and (script.variant, script.bump) == (variant, bump)
    # The script waits for every container that the etcd pod has in that release.
    assert set(LAB_RELEASES[name].containers) <= set(script.containers)


@pytest.mark.parametrize("name", list(LAB_RELEASES))
def test_lab_scripts_are_valid_bash_without_leftover_template_directives(name):
    for script, text in {
        **load_lab_scripts(name),
        "tools": host_files.load_release_script(LAB_RELEASES[name], "etcd-common-tools"),
    }.items():
        assert not re.search(r"^ *#(if|unless|else|end)\b", text, re.MULTILINE), script
        subprocess.run(["bash", "-n"], input=text, text=True, check=True)


@pytest.mark.parametrize(
    ("version", "has_quorum_guard", "path"),
    [
        ("4.5.0", False, csrs.V1BETA1_PATH),
        ("4.7.60", False, csrs.V1_PATH),
        ("4.8.57", True, csrs.V1_PATH),
        ("4.10.0", True, csrs.V1_PATH),
        ("4.12.0-rc.1", True, csrs.V1_PATH),
        ("4.23.1", True, csrs.V1_PATH),
    ],
)
def test_release_features_are_derived_from_the_version(version, has_quorum_guard, path):
    features = releases.get_release_features(version)
    assert (features.has_quorum_guard, features.needs_secret_deletion, features.csr_path) == (
        has_quorum_guard,
        True,
        path,
    )


@pytest.mark.parametrize("version", ["", "next", "4", "4.x", "4.4.1", "3.11.0"])
def test_unknown_version_has_unknown_features(version):
    assert releases.get_release_features(version) == releases.ReleaseFeatures(
        has_quorum_guard=None, needs_secret_deletion=None, csr_path=""
    )


@pytest.mark.parametrize(
    "text",
    [
        HEADER,
        HEADER + ALL_CONTAINERS + ETCDCTL_RESTORE_SWITCH,
        HEADER + CONTAINERS_WITH_ETCD_REV,
        HEADER + "# " + ALL_CONTAINERS,
    ],
)
def test_unrecognised_restore_script_is_parsed_as_none(text):
    assert releases.parse_restore_script(text) is None
