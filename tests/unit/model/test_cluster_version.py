"""The OpenShift cluster ID in a snapshot decides a backup's origin, regardless of addresses and manifests."""

import base64
import json
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.cli import main
from etcdtui.config.user import get_state_directory
from etcdtui.errors import NotAllowed
from etcdtui.etcd.cluster_version import parse_resource, parse_value
from etcdtui.etcd.snapshot import bbolt
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.local_files import LocalFileError
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, save_inventory
from etcdtui.monitoring.watchers.stored_version import StoredVersionWatcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.local_backups import ReadProgress, reverify_backup
from etcdtui.procedures.backup.manifests import decode_manifest
from etcdtui.procedures.restore.selection import add_snapshot_version, choose_backup_files
from tests.support.backups.local_backups import write_local_copy
from tests.support.backups.manifest_editing import edit_manifest
from tests.support.backups.snapshot_files import (
    OPENSHIFT_SNAPSHOT,
    SNAPSHOT_OPENSHIFT_ID,
    write_snapshot_file,
)
from tests.support.clusters.views import NOW, make_api_reading, make_endpoint, make_healthy_view
from tests.support.procedures.fakes import FakeRunner

RUNNING_OPENSHIFT_ID = "8c1f0000-0000-0000-0000-000000000000"
STAMP = "2026-11-23_020000"


def make_reinstalled_view(*copies: BackupCopy, **changes: object) -> ClusterView:
    """Return a healthy cluster with the addresses of the snapshot's cluster, but another ID in its API."""
    by_location: dict[Location, tuple[BackupCopy, ...]] = {}
    for copy in copies:
        by_location[copy.location] = (*by_location.get(copy.location, ()), copy)
    locations = tuple(
        LocationView(location, Reading(listed, NOW)) for location, listed in by_location.items()
    )
    return replace(
        make_healthy_view(api=make_api_reading(cluster_id=RUNNING_OPENSHIFT_ID), locations=locations),
        **changes,
    )


def write_copy_with_wrong_id(root: Path) -> BackupCopy:
    """Write a local copy whose manifest has the running cluster's ID instead of the snapshot's."""
    copy = write_local_copy(root, STAMP, "openshift")
    assert copy.manifest is not None

    def set_running_id(document: dict[str, Any]) -> None:
        document["cluster"] |= {"openshift_id": RUNNING_OPENSHIFT_ID, "cluster_id": "c1"}
        document["checks"] = [check for check in document["checks"] if check["name"] != "openshift"]

    path = edit_manifest(Path(copy.file_set.directory), set_running_id)
    return replace(copy, manifest=decode_manifest(path.read_bytes(), ""))


# -- the snapshot


@pytest.mark.parametrize("max_bytes", [1 << 16, 4096])
def test_newest_cluster_version_is_read_even_from_an_oversized_page(max_bytes, tmp_path, monkeypatch):
    monkeypatch.setattr(bbolt, "MAX_FULL_READ_BYTES", max_bytes)
    result = verify_snapshot(write_snapshot_file(tmp_path, OPENSHIFT_SNAPSHOT))
    assert result.is_good and result.facts is not None
    assert result.facts.openshift == ClusterVersion(SNAPSHOT_OPENSHIFT_ID, "4.16.3")
    assert (
        result.checks[-1].message == f"Taken from OpenShift cluster {SNAPSHOT_OPENSHIFT_ID}, release 4.16.3."
    )


@pytest.mark.parametrize(
    "value", [b"", b"k8s\0\n", b"[]", b'{"spec": 1, "status": {"desired": []}}', b"[" * 9999]
)
def test_malformed_value_is_parsed_as_an_empty_cluster_version(value):
    assert parse_value(value) == ClusterVersion()


def test_control_characters_and_wrong_types_in_a_cluster_version_are_neutralized():
    parsed = parse_resource({"spec": {"clusterID": "a\x1b[31m"}, "status": {"desired": {"version": 4}}})
    assert "\x1b" not in parsed.cluster_id and parsed.version == ""


# -- the origin of a backup


def test_snapshot_with_another_openshift_id_is_from_another_cluster_even_if_members_match(tmp_path):
    result = verify_snapshot(write_snapshot_file(tmp_path, OPENSHIFT_SNAPSHOT))
    assert result.facts is not None
    ours = identify_origin(
        result.facts, RunningCluster("", result.facts.members, ClusterVersion(SNAPSHOT_OPENSHIFT_ID))
    )
    other = identify_origin(
        result.facts, RunningCluster("", result.facts.members, ClusterVersion(RUNNING_OPENSHIFT_ID))
    )
    assert ours.is_foreign is False and other.is_foreign is True
    assert SNAPSHOT_OPENSHIFT_ID in other.evidence and RUNNING_OPENSHIFT_ID in other.evidence
    # An unknown ID decides nothing.
    assert (
        identify_origin(result.facts, RunningCluster("", result.facts.members, ClusterVersion())).is_foreign
        is False
    )


def test_stored_cluster_version_is_used_only_while_the_api_is_down():
    down: Reading[Any] = Reading(None, None, SourceFailure(Fault.REFUSED, "It is down."))
    assert make_reinstalled_view(api=down).openshift == ClusterVersion()
    assert (
        make_reinstalled_view(
            api=down, stored_openshift=ClusterVersion(RUNNING_OPENSHIFT_ID)
        ).openshift.cluster_id
        == RUNNING_OPENSHIFT_ID
    )
    version = make_reinstalled_view(stored_openshift=ClusterVersion(SNAPSHOT_OPENSHIFT_ID, "4.5.9")).openshift
    assert version == ClusterVersion(RUNNING_OPENSHIFT_ID, "4.16.3"), "the API comes first"


def test_backup_of_an_earlier_installation_is_refused_for_a_restore(tmp_path):
    copy = write_local_copy(tmp_path, STAMP, "openshift")
    assert copy.manifest is not None
    (backup,) = group_copies_into_backups(
        [replace(copy, manifest=replace(copy.manifest, openshift_id=SNAPSHOT_OPENSHIFT_ID))]
    )
    view = make_reinstalled_view()
    with pytest.raises(
        NotAllowed,
        match=f"another cluster: OpenShift cluster {SNAPSHOT_OPENSHIFT_ID}.* ID is {RUNNING_OPENSHIFT_ID}",
    ):
        choose_backup_files(view, backup, "")
    # A remembered ID also leads to a refusal, with a hint on how to reset it.
    with pytest.raises(NotAllowed) as caught:
        choose_backup_files(
            make_reinstalled_view(api=Reading(), stored_openshift=ClusterVersion(RUNNING_OPENSHIFT_ID)),
            backup,
            "",
        )
    assert "If prod was reinstalled since etcdtui last saw it, remove " in caught.value.hint


# -- manifests with the wrong cluster ID


def test_manifest_with_the_wrong_cluster_id_is_corrected_by_the_next_verification(tmp_path):
    copy = write_copy_with_wrong_id(tmp_path)
    (backup,) = group_copies_into_backups([copy])
    result = reverify_backup(backup, ReadProgress())
    assert result.is_good
    assert (
        f"named the wrong cluster ({RUNNING_OPENSHIFT_ID}) and has been corrected."
        in result.manifest_checks[-1].message
    )
    (manifest,) = Path(copy.file_set.directory).glob("*.manifest.json")
    corrected = decode_manifest(manifest.read_bytes(), "")
    assert (corrected.openshift_id, corrected.openshift_version) == (SNAPSHOT_OPENSHIFT_ID, "4.16.3")
    assert (corrected.cluster, corrected.cluster_id) == ("", "") and corrected.has_identity_from_snapshot
    assert (
        reverify_backup(backup, ReadProgress())
        .manifest_checks[-1]
        .message.endswith("is unchanged since it was verified.")
    )
    # Another copy that still has the wrong ID is not trusted.
    host_location = Location(LocationKind.HOST, "masternode1")
    stale = replace(copy, location=host_location, file_set=replace(copy.file_set, host="masternode1"))
    (both,) = group_copies_into_backups([stale, replace(copy, manifest=corrected)])
    assert both.manifest == corrected and is_from_other_cluster(make_reinstalled_view(), both) is True
    # Without an ID to compare with, matching addresses no longer prove the origin.
    assert is_from_other_cluster(make_reinstalled_view(api=Reading()), both) is None


def test_restore_checks_the_cluster_id_in_the_snapshot_not_only_in_the_manifest(tmp_path):
    copy = write_copy_with_wrong_id(tmp_path)
    (backup,) = group_copies_into_backups([copy])
    chosen = choose_backup_files(make_reinstalled_view(), backup, "")
    with pytest.raises(
        NotAllowed, match=f"is from another cluster .OpenShift cluster {SNAPSHOT_OPENSHIFT_ID}"
    ):
        add_snapshot_version(make_reinstalled_view(), backup, chosen)
    own = make_reinstalled_view(api=make_api_reading(cluster_id=SNAPSHOT_OPENSHIFT_ID))
    assert add_snapshot_version(own, backup, replace(chosen, version="")).version == "4.16.3"
    (Path(copy.file_set.directory) / chosen.snapshot.name).write_bytes(b"")
    assert add_snapshot_version(make_reinstalled_view(), backup, chosen) == chosen, (
        "verification reports the damage"
    )


def test_verify_command_corrects_the_manifest_and_warns_of_a_backup_of_another_cluster(
    tmp_path, monkeypatch, capsys
):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    save_inventory(
        get_inventory_path(get_state_directory(), "prod"),
        Inventory((("m1", "h"),), openshift_id=RUNNING_OPENSHIFT_ID),
    )
    config = tmp_path / "clusters.toml"
    config.write_text('[[clusters.prod.hosts]]\nname = "m1"\naddress = "h"\n')
    (tmp_path / "here").mkdir()
    directory = write_copy_with_wrong_id(tmp_path / "here").file_set.directory
    assert main.main(["verify", "--config", str(config), directory]) == 0, "its files are good"
    output = capsys.readouterr().out
    assert f"named the wrong cluster ({RUNNING_OPENSHIFT_ID})" in output
    assert (
        f"It belongs to ANOTHER cluster, not prod ({RUNNING_OPENSHIFT_ID}). Never restore it there." in output
    )
    assert main.main(["verify", "--config", str(config), "--json", directory]) == 0
    snapshot, second = json.loads(capsys.readouterr().out)["files"]
    assert snapshot["foreign"] is True and second["foreign"] is None
    assert snapshot["facts"]["openshift"] == {"cluster_id": SNAPSHOT_OPENSHIFT_ID, "version": "4.16.3"}


def test_failure_to_correct_the_manifest_is_reported(tmp_path, monkeypatch):
    def fail_with_full_disk(path: Path, manifest: object) -> None:
        raise LocalFileError("The disk is full.")

    (backup,) = group_copies_into_backups([write_copy_with_wrong_id(tmp_path)])
    monkeypatch.setattr(manifests, "write_manifest", fail_with_full_disk)
    result = reverify_backup(backup, ReadProgress())
    assert (
        result.is_good and "could not be corrected: The disk is full." in result.manifest_checks[-1].message
    )


# -- reading the version from etcd


class FakeEtcdWithVersion:
    """A host whose etcdctl prints a ClusterVersion, and the watcher that queries it."""

    def __init__(self) -> None:
        value = json.dumps(
            {"spec": {"clusterID": RUNNING_OPENSHIFT_ID}, "status": {"desired": {"version": "4.16.3"}}}
        )
        row = {"key": "", "value": base64.b64encode(value.encode()).decode()}
        self.runner = FakeRunner("masternode1")
        self.runner.on("get", "--consistency=s", out=json.dumps({"header": {}, "kvs": [row]}))
        self.state = ClusterState(ClusterSettings("prod", False, True), lambda: NOW)
        self.selector = QueryHostSelector(self.state, lambda: None)
        access = HostAccess(etcdctl="etcdctl", ca="/ca", certificate="/c", key="/k")
        self.selector.add_candidate("masternode1", cast("Any", self.runner), access, ())
        self.save_count = 0
        self.watcher = StoredVersionWatcher(self.state, self.selector, self._count_save)

    def _count_save(self) -> None:
        self.save_count += 1

    def add_healthy_member(self) -> None:
        url = make_endpoint(1).url
        self.state.set_endpoints([url])
        self.state.update_endpoint(url, lambda _: make_endpoint(1))


def test_cluster_version_is_read_from_etcd_only_after_the_api_has_failed():
    etcd = FakeEtcdWithVersion()
    etcd.add_healthy_member()
    etcd.watcher.poll()
    assert not etcd.runner.commands, "the API may still tell it"
    etcd.state.record_api_failure(SourceFailure(Fault.REFUSED, "It is down."))
    etcd.watcher.poll()
    assert etcd.state.view().openshift == ClusterVersion(RUNNING_OPENSHIFT_ID, "4.16.3")
    assert etcd.watcher.closed.is_set() and etcd.save_count == 1


def test_cluster_version_is_not_read_from_etcd_if_the_api_provides_it():
    etcd = FakeEtcdWithVersion()
    etcd.add_healthy_member()
    facts = make_api_reading(cluster_id=RUNNING_OPENSHIFT_ID).value
    assert facts is not None
    etcd.state.set_api_facts(facts)
    etcd.watcher.poll()
    assert not etcd.runner.commands and etcd.watcher.closed.is_set()
