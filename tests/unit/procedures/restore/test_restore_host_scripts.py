"""The scripts that raise the revision and prepare an undo, run by a real shell."""

import json
import os
import subprocess
import tarfile
from pathlib import Path

import pytest

from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.restore.decision import STATIC_PODS
from etcdtui.procedures.restore.steps.raise_revision import (
    NO_BUMP_EXIT_CODE,
    OLD_TOOLS_EXIT_CODE,
    is_too_old_to_raise,
)
from etcdtui.remote.etcd_data import read_database_file
from etcdtui.remote.local import LocalRunner
from etcdtui.shell import load_script
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.clusters.views import make_endpoint, make_member_status, make_view_with_endpoints
from tests.support.programs_path import make_path_without
from tests.support.waiting import WAIT_TIMEOUT

NEWER_ETCD = os.environ.get("ETCDTUI_TEST_NEWER_ETCD")
NEEDS_NEWER_ETCD = pytest.mark.skipif(
    not NEWER_ETCD, reason="ETCDTUI_TEST_NEWER_ETCD names no etcd of 3.5.10 or later"
)
BUMP = 3_000_000_000


@pytest.fixture
def root(tmp_path, monkeypatch):
    """A directory whose name needs quoting. ``sync`` is disabled, because it would flush this machine."""
    write_file(tmp_path / "bin/sync", "#!/bin/sh\n").chmod(0o700)
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    return tmp_path / "a host"


def run_script(name, *args):
    argv = ("sh", "-c", load_script(f"restore/{name}"), name, *map(str, args))
    return subprocess.run(argv, capture_output=True, text=True, check=False, timeout=WAIT_TIMEOUT)


def query(name, *args):
    result = run_script(name, *args)
    first, *lines, last = result.stdout.splitlines()
    assert (result.returncode, first, last) == (0, "state", "end")
    return lines


def write_file(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def install_revision(root, pod, revision):
    """Return the revision's manifest."""
    directory = f"static-pod-resources/{pod}-pod-{revision}"
    return write_file(root / directory / f"{pod}-pod.yaml", f'{{"path":"/etc/kubernetes/{directory}"}}')


def test_databases_in_and_next_to_the_data_directory_are_listed_newest_first(root):
    assert query("databases", root / "etcd") == []
    directories = ("etcd-restore-1", "etcd/member", "etcd-before-1/member", "etcd/member-restore-1")
    paths = [str(write_file(root / directory / "snap/db")) for directory in directories]
    for age, path in enumerate(paths):
        os.utime(path, (1000 - age, 1000 - age))
    write_file(root / "other/member/snap/db")
    assert query("databases", root / "etcd") == paths


def test_packed_resources_are_those_that_the_manifests_name_or_else_the_newest(root):
    manifests = {
        (pod, number): install_revision(root, pod, number) for pod in STATIC_PODS for number in (9, 10)
    }
    pruned = install_revision(root, "kube-scheduler", 3).rename(root / "pruned.yaml")
    archive = root / "copy/resources.tar.gz"
    for named in ((root / "missing.yaml", manifests["etcd", 9], pruned), (manifests["etcd", 10],)):
        assert run_script("pack_resources", archive, root / "static-pod-resources", *named).returncode == 0
        with tarfile.open(archive) as tar:  # a repetition keeps the first archive
            packed = {root / entry.name for entry in tar if entry.isfile()}
        assert packed == {manifests[pod, 9 if pod == "etcd" else 10] for pod in STATIC_PODS}
    assert archive.stat().st_mode & 0o077 == 0


def test_no_archive_is_written_if_a_pod_has_no_revision(root):
    manifest, archive = install_revision(root, "etcd", 9), root / "resources.tar.gz"
    result = run_script("pack_resources", archive, root / "static-pod-resources", manifest)
    assert (
        result.returncode == 1 and "no revision of kube-apiserver" in result.stderr and not archive.exists()
    )


def test_first_existing_manifest_decides_whether_its_revision_was_pruned(root):
    intact, missing = install_revision(root, "etcd", 10), root / "missing.yaml"
    pruned = install_revision(root, "etcd", 1).rename(root / "pruned.yaml")
    script = ("returning_manifest", root / "static-pod-resources", "etcd")
    assert query(*script, missing) == []
    assert query(*script, missing, intact, pruned) == ["manifest"]
    assert query(*script, pruned, intact) == ["manifest", "pruned"]
    assert query(*script, write_file(root / "without-revision.yaml")) == ["manifest"]


def test_raft_index_is_created_or_replaced_and_a_failure_is_reported(root):
    path = root / "etcd/revision.json"
    for index in (15_000_000_000, 7):
        assert run_script("set_raft_index", path, index).returncode == 0
        assert json.loads(path.read_text()) == {"maxRaftIndex": index}
    assert run_script("set_raft_index", path.parent, 7).returncode != 0


def raise_snapshot(root, content, tools, download=":"):
    """Return the exit code and the new snapshot, if there is one. Nothing else may change.

    ``download`` is the body of OpenShift's dl_etcdctl.
    """
    common_tools = write_file(root.parent / "etcd-common-tools", f"dl_etcdctl() {{ {download}; }}")
    snapshot, raised = write_file(root / "restore/snapshot_1.db"), root / "restore/snapshot_raised.db"
    snapshot.write_bytes(content)
    args = (BUMP, Path(tools).absolute(), os.devnull, common_tools)
    result = run_script("raise_snapshot", snapshot, raised, *args)
    assert set(root.rglob("*")) - {raised} == {snapshot.parent, snapshot} and snapshot.read_bytes() == content
    return result.returncode, raised if raised.exists() else None


@NEEDS_NEWER_ETCD
@pytest.mark.tier("ci")
def test_raised_snapshot_has_the_same_keys_and_is_accepted_by_etcd(root):
    write_file(root / "restore.raising-1/member/left-by-an-interrupted-attempt")
    status, raised = raise_snapshot(root, REAL_SNAPSHOTS["3.5.1"], NEWER_ETCD)
    before, after = verify_snapshot(root / "restore/snapshot_1.db").facts, verify_snapshot(raised)
    assert status == 0 and after.is_good and after.facts.live_keys == before.live_keys
    status, raised = raise_snapshot(root, raised.read_bytes(), NEWER_ETCD)  # as the restore pod then does
    position = read_database_file(LocalRunner("masternode1"), (), str(raised)).position
    assert (status, position.revision) == (0, before.revision + 2 * BUMP)


@NEEDS_NEWER_ETCD
@pytest.mark.tier("ci")
def test_snapshot_is_raised_on_a_host_without_openssl(root, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{make_path_without('openssl', tmp_path / 'programs')}")
    status, raised = raise_snapshot(root, REAL_SNAPSHOTS["3.5.1"], NEWER_ETCD)
    assert status == 0 and verify_snapshot(raised).is_good


@NEEDS_NEWER_ETCD
@pytest.mark.tier("ci")
def test_damaged_snapshot_is_not_raised_and_not_blamed_on_the_etcd_version(root):
    status, raised = raise_snapshot(root, REAL_SNAPSHOTS["3.5.1"][:-32] + bytes(32), NEWER_ETCD)
    assert status not in (0, NO_BUMP_EXIT_CODE) and raised is None


OLD_TOOL = "#!/bin/sh\necho ' --skip-hash-check'\n"
NEW_TOOL = """#!/bin/sh
[ "$3" != --help ] || exec echo ' --bump-revision'
mkdir -p "$5/member/snap" && cp "$3" "$5/member/snap/db"
"""


def write_tools(directory, text):
    for name in ("etcdctl", "etcdutl"):
        write_file(directory / name, text).chmod(0o700)
    return directory


def test_etcd_without_the_bump_flag_is_reported_by_the_exit_code(root, tmp_path):
    tools = write_tools(tmp_path / "tools", OLD_TOOL)
    assert raise_snapshot(root, b"snapshot", tools) == (NO_BUMP_EXIT_CODE, None)


def test_tools_left_by_an_old_backup_are_refreshed_before_the_snapshot_is_raised(root, tmp_path):
    tools, image = write_tools(tmp_path / "tools", OLD_TOOL), write_tools(tmp_path / "image", NEW_TOOL)
    status, raised = raise_snapshot(root, b"snapshot", tools, f"cp {image}/* {tools}/")
    assert status == 0 and raised is not None


@pytest.mark.parametrize(
    ("tool", "expected"), [(NEW_TOOL, 0), (OLD_TOOL, OLD_TOOLS_EXIT_CODE)], ids=["new", "old"]
)
def test_failed_refresh_matters_only_for_old_tools_and_is_not_blamed_on_etcd(root, tmp_path, tool, expected):
    tools = write_tools(tmp_path / "tools", tool)
    assert raise_snapshot(root, b"snapshot", tools, "false; etcdctl version")[0] == expected


@pytest.mark.parametrize(("version", "goes_on"), [("3.4.9", True), ("", True), ("3.5.21", False)])
def test_failed_refresh_of_old_tools_is_a_warning_unless_etcd_is_known_to_be_newer(version, goes_on):
    status = Reading(make_member_status(1, version=version), 1.0)
    view = make_view_with_endpoints(make_endpoint(1, status=status))
    assert is_too_old_to_raise(view, OLD_TOOLS_EXIT_CODE) is goes_on
    assert is_too_old_to_raise(view, NO_BUMP_EXIT_CODE) and not is_too_old_to_raise(view, 1)


@pytest.mark.parametrize(("former_revision", "expected"), [(9, 9), (2, 10)], ids=["kept", "pruned"])
def test_only_the_quorum_restore_pod_is_replaced_with_the_usual_one(root, former_revision, expected):
    revisions = {number: install_revision(root, "etcd", number) for number in (9, 10)}
    former = write_file(root / "former.yaml", f"/static-pod-resources/etcd-pod-{former_revision}")
    for text, result in (("etcd --force-new-cluster", revisions[expected].read_text()), ("newer", "newer")):
        manifest = write_file(root / "manifests/etcd-pod.yaml", text)
        assert run_script("usual_pod", manifest, root / "static-pod-resources", former).returncode == 0
        assert manifest.read_text() == result and list(manifest.parent.iterdir()) == [manifest]


# The start of the operator's restore-pod.yaml, and the other lines that mention a revision
RESTORE_POD = """\
apiVersion: v1
kind: Pod
metadata:
  name: etcd
  namespace: openshift-etcd
  labels:
    app: etcd
    k8s-app: etcd
    etcd: "true"
    revision: LABEL
spec:
  containers:
  - name: etcd
    command:
      - |
        echo "bumping revisions by ${BUMP_REV}" --bump-revision 1000000000 --force-new-cluster
    env:
      - name: "ETCD_STATIC_POD_REV"
        value: "17"
"""
# The installer writes the usual pod as one line of JSON.
USUAL_POD = (
    '{"kind":"Pod","metadata":{"labels":{"etcd":"true","revision":"LABEL"}},"spec":{"volumes":'
    '[{"hostPath":{"path":"/etc/kubernetes/static-pod-resources/etcd-pod-17"}}]}}\n'
)


@pytest.mark.parametrize("quote", ['"', "'"])
def test_setting_the_label_changes_nothing_else_and_can_be_repeated(root, quote):
    path = write_file(root / "pod.yaml", RESTORE_POD.replace("LABEL", f"{quote}17{quote}"))
    path.chmod(0o600)
    assert query("pod_label", path) == ["label 17"]
    for _ in range(2):
        assert run_script("set_pod_label", path, 0).returncode == 0
        assert path.read_text() == RESTORE_POD.replace("LABEL", f"{quote}0{quote}")
    assert query("pod_label", path) == ["label 0"]
    assert (list(root.iterdir()), path.stat().st_mode & 0o777) == ([path], 0o600)


def test_pod_without_a_label_in_a_known_form_is_left_alone_and_is_not_taken_for_missing(root):
    text = "metadata: {labels: {revision: '17'}}\n"
    path = write_file(root / "pod.yaml", text)
    assert run_script("set_pod_label", path, 0).returncode == 1 and path.read_text() == text
    assert (query("pod_label", path), query("pod_label", root / "other.yaml")) == (["label "], ["missing"])


@pytest.mark.parametrize("label", ["0", "17"])
def test_usual_pod_takes_the_label_of_the_quorum_restore_pod(root, label):
    resources, installed = root / "static-pod-resources", USUAL_POD.replace("LABEL", "17")
    usual = write_file(resources / "etcd-pod-17/etcd-pod.yaml", installed)
    manifest = write_file(root / "manifests/etcd-pod.yaml", RESTORE_POD.replace("LABEL", f'"{label}"'))
    assert run_script("usual_pod", manifest, resources, usual).returncode == 0
    assert (manifest.read_text(), usual.read_text()) == (USUAL_POD.replace("LABEL", label), installed)
