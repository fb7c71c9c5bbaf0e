"""The OpenShift cluster ID in a snapshot decides a backup's origin, regardless of addresses and manifests."""

from __future__ import annotations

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
from etcdtui.model.cluster.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.saved_inventory import Inventory, get_inventory_path, save_inventory
from etcdtui.monitoring.watchers.stored_version import StoredVersionWatcher
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.local_backups import ReadProgress, reverify_backup
from etcdtui.procedures.backup.manifests import decode_manifest
from etcdtui.procedures.restore.selection import choose_backup_files, read_version_from_snapshot
from tests.procedures import FakeRunner
from tests.shelved import placed
from tests.snapshotfiles import FORMER, OPENSHIFT, written
from tests.support.backups.against import edited
from tests.views import NOW, api, endpoint, healthy

PRESENT = "8c1f0000-0000-0000-0000-000000000000"
STAMP = "2026-11-23_020000"


def seen(*sets: BackupCopy, **changes: object) -> ClusterView:
    """Return a healthy cluster with the addresses of the snapshot's cluster, but another ID in its API."""
    kinds: dict[Location, tuple[BackupCopy, ...]] = {}
    for one in sets:
        kinds[one.location] = (*kinds.get(one.location, ()), one)
    places = tuple(LocationView(place, Reading(there, NOW)) for place, there in kinds.items())
    return replace(healthy(api=api(cluster_id=PRESENT), locations=places), **changes)  # type: ignore[arg-type]


def claimed(root: Path) -> BackupCopy:
    """Write a local copy whose manifest has the running cluster's ID instead of the snapshot's."""
    copy = placed(root, STAMP, "openshift")
    assert copy.manifest is not None

    def claim(told: dict[str, Any]) -> None:
        told["cluster"] |= {"openshift_id": PRESENT, "cluster_id": "c1"}
        told["checks"] = [check for check in told["checks"] if check["name"] != "openshift"]

    path = edited(Path(copy.file_set.directory), claim)
    return replace(copy, manifest=decode_manifest(path.read_bytes(), ""))


# -- the snapshot


@pytest.mark.parametrize("whole", [1 << 16, 4096])
def test_the_newest_one_is_read_also_from_a_page_that_is_too_large_to_be_held(
    whole: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bbolt, "MAX_FULL_READ_BYTES", whole)
    proof = verify_snapshot(written(tmp_path, OPENSHIFT))
    assert proof.is_good and proof.facts is not None
    assert proof.facts.openshift == ClusterVersion(FORMER, "4.16.3")
    assert proof.checks[-1].message == f"Taken from OpenShift cluster {FORMER}, release 4.16.3."


@pytest.mark.parametrize(
    "value", [b"", b"k8s\0\n", b"[]", b'{"spec": 1, "status": {"desired": []}}', b"[" * 9999]
)
def test_what_is_no_cluster_version_tells_nothing(value: bytes) -> None:
    assert parse_value(value) == ClusterVersion()


def test_foreign_text_in_it_stays_text() -> None:
    told = parse_resource({"spec": {"clusterID": "a\x1b[31m"}, "status": {"desired": {"version": 4}}})
    assert "\x1b" not in told.cluster_id and told.version == ""


# -- the origin of a backup


def test_another_id_outweighs_members_and_addresses_that_are_the_same(tmp_path: Path) -> None:
    proof = verify_snapshot(written(tmp_path, OPENSHIFT))
    assert proof.facts is not None
    ours = identify_origin(proof.facts, RunningCluster("", proof.facts.members, ClusterVersion(FORMER)))
    other = identify_origin(proof.facts, RunningCluster("", proof.facts.members, ClusterVersion(PRESENT)))
    assert ours.is_foreign is False and other.is_foreign is True
    assert FORMER in other.evidence and PRESENT in other.evidence
    # An unknown ID decides nothing.
    assert (
        identify_origin(proof.facts, RunningCluster("", proof.facts.members, ClusterVersion())).is_foreign
        is False
    )


def test_while_the_api_is_down_what_etcd_keeps_or_was_remembered_tells() -> None:
    down: Reading[Any] = Reading(None, None, Problem(Fault.REFUSED, "It is down."))
    assert seen(api=down).openshift == ClusterVersion()
    assert seen(api=down, stored_openshift=ClusterVersion(PRESENT)).openshift.cluster_id == PRESENT
    told = seen(stored_openshift=ClusterVersion(FORMER, "4.5.9")).openshift
    assert told == ClusterVersion(PRESENT, "4.16.3"), "the API comes first"


def test_a_backup_of_the_former_installation_is_not_restored(tmp_path: Path) -> None:
    copy = placed(tmp_path, STAMP, "openshift")
    assert copy.manifest is not None
    (backup,) = group_copies_into_backups(
        [replace(copy, manifest=replace(copy.manifest, openshift_id=FORMER))]
    )
    view = seen()
    with pytest.raises(
        NotAllowed, match=f"another cluster .OpenShift cluster {FORMER}.* prod has the ID {PRESENT}"
    ):
        choose_backup_files(view, backup, "")
    # A remembered ID also leads to a refusal, with a hint on how to reset it.
    with pytest.raises(NotAllowed) as refused:
        choose_backup_files(seen(api=Reading(), stored_openshift=ClusterVersion(PRESENT)), backup, "")
    assert "If prod was reinstalled since etcdtui last saw it, remove " in refused.value.hint


# -- manifests with the wrong cluster ID


def test_a_manifest_that_names_the_wrong_cluster_is_corrected_by_the_next_proof(tmp_path: Path) -> None:
    copy = claimed(tmp_path)
    (backup,) = group_copies_into_backups([copy])
    again = reverify_backup(backup, ReadProgress())
    assert again.is_good
    assert f"named the wrong cluster ({PRESENT}) and has been corrected." in again.manifest_checks[-1].message
    (manifest,) = Path(copy.file_set.directory).glob("*.manifest.json")
    told = decode_manifest(manifest.read_bytes(), "")
    assert (told.openshift_id, told.openshift_version) == (FORMER, "4.16.3")
    assert (told.cluster, told.cluster_id) == ("", "") and told.has_identity_from_snapshot
    assert (
        reverify_backup(backup, ReadProgress())
        .manifest_checks[-1]
        .message.endswith("is unchanged since it was verified.")
    )
    # Another copy that still has the wrong ID is not trusted.
    there = Location(LocationKind.HOST, "masternode1")
    stale = replace(copy, location=there, file_set=replace(copy.file_set, host="masternode1"))
    (both,) = group_copies_into_backups([stale, replace(copy, manifest=told)])
    assert both.manifest == told and is_from_other_cluster(seen(), both) is True
    # Without an ID to compare with, matching addresses no longer prove the origin.
    assert is_from_other_cluster(seen(api=Reading()), both) is None


def test_a_plan_does_not_rely_on_a_manifest_of_an_earlier_release(tmp_path: Path) -> None:
    copy = claimed(tmp_path)
    (backup,) = group_copies_into_backups([copy])
    taken = choose_backup_files(seen(), backup, "")
    with pytest.raises(NotAllowed, match=f"is from another cluster .OpenShift cluster {FORMER}"):
        read_version_from_snapshot(seen(), backup, taken)
    own = seen(api=api(cluster_id=FORMER))
    assert read_version_from_snapshot(own, backup, replace(taken, version="")).version == "4.16.3"
    (Path(copy.file_set.directory) / taken.snapshot.name).write_bytes(b"")
    assert read_version_from_snapshot(seen(), backup, taken) == taken, "verification reports the damage"


def test_verify_corrects_it_and_says_whose_it_is(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    save_inventory(
        get_inventory_path(get_state_directory(), "prod"), Inventory((("m1", "h"),), openshift_id=PRESENT)
    )
    config = tmp_path / "clusters.toml"
    config.write_text('[[clusters.prod.hosts]]\nname = "m1"\naddress = "h"\n')
    (tmp_path / "here").mkdir()
    folder = claimed(tmp_path / "here").file_set.directory
    assert main.main(["verify", "--config", str(config), folder]) == 0, "its files are good"
    said = capsys.readouterr().out
    assert f"named the wrong cluster ({PRESENT})" in said
    assert f"It belongs to ANOTHER cluster, not prod ({PRESENT}). Never restore it there." in said
    assert main.main(["verify", "--config", str(config), "--json", folder]) == 0
    snapshot, second = json.loads(capsys.readouterr().out)["files"]
    assert snapshot["foreign"] is True and second["foreign"] is None
    assert snapshot["facts"]["openshift"] == {"cluster_id": FORMER, "version": "4.16.3"}


def test_a_manifest_that_cannot_be_written_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(path: Path, manifest: object) -> None:
        raise LocalFileError("The disk is full.")

    (backup,) = group_copies_into_backups([claimed(tmp_path)])
    monkeypatch.setattr(manifests, "write_manifest", full)
    again = reverify_backup(backup, ReadProgress())
    assert again.is_good and "could not be corrected: The disk is full." in again.manifest_checks[-1].message


# -- reading the version from etcd


class Told:
    """A host whose etcdctl prints a ClusterVersion, and the watcher that queries it."""

    def __init__(self) -> None:
        value = json.dumps({"spec": {"clusterID": PRESENT}, "status": {"desired": {"version": "4.16.3"}}})
        row = {"key": "", "value": base64.b64encode(value.encode()).decode()}
        self.runner = FakeRunner("masternode1")
        self.runner.on("get", "--consistency=s", out=json.dumps({"header": {}, "kvs": [row]}))
        self.board = ClusterState(ClusterSettings("prod", False, True), lambda: NOW)
        self.selector = QueryHostSelector(self.board, lambda: None)
        access = HostAccess(etcdctl="etcdctl", ca="/ca", certificate="/c", key="/k")
        self.selector.add_candidate("masternode1", cast("Any", self.runner), access, ())
        self.remembered = 0
        self.watcher = StoredVersionWatcher(self.board, self.selector, self._remember)

    def _remember(self) -> None:
        self.remembered += 1

    def answers(self) -> None:
        url = endpoint(1).url
        self.board.set_endpoints([url])
        self.board.update_endpoint(url, lambda _: endpoint(1))


def test_etcd_is_asked_once_the_api_has_failed_and_a_member_answers() -> None:
    told = Told()
    told.answers()
    told.watcher.poll()
    assert not told.runner.ran, "the API may still tell it"
    told.board.record_api_failure(Problem(Fault.REFUSED, "It is down."))
    told.watcher.poll()
    assert told.board.view().openshift == ClusterVersion(PRESENT, "4.16.3")
    assert told.watcher.closed.is_set() and told.remembered == 1


def test_etcd_is_not_asked_for_what_the_api_tells() -> None:
    told = Told()
    told.answers()
    facts = api(cluster_id=PRESENT).value
    assert facts is not None
    told.board.set_api_facts(facts)
    told.watcher.poll()
    assert not told.runner.ran and told.watcher.closed.is_set()
