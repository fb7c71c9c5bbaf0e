"""Pruning lists the backups that the rules allow to remove, then removes exactly those."""

import hashlib
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import PartialFile, lock_directory
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import ManifestReading, build_backup_copies, is_manifest
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX, Manifest
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.backups.verification import REHEARSAL_CHECK, Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import prune_plan, prune_steps
from etcdtui.procedures.backup.foreign_backups import describe_exempt_backups
from etcdtui.procedures.backup.prune_steps import (
    apply_retention_rules,
    format_by_location,
    remove_backup_copy,
)
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.support.backups.listed_copies import (
    ARCHIVE_BYTES,
    SNAPSHOT_BYTES,
    list_removable_backups,
    make_manifest,
)
from tests.support.clusters.views import NOW, make_healthy_view, make_host_view, make_member
from tests.support.prechecks.scenario import confirm_after
from tests.support.procedures.fakes import FAST_INTERVALS, FakeContext, run_procedure
from tests.support.records import rebuild_from_record

CLUSTER = "c1"
STAMPS = [f"2026-09-{day:02}_020000" for day in (21, 20, 19, 18, 17)]
SHARE = Location(LocationKind.STORE, "share")
NODE2_LOCATION = Location(LocationKind.HOST, "masternode2")


def make_manifest_of_zeros(stamp: str, **changes: object) -> Manifest:
    """Return a manifest with the digests of the files that ``write_backups`` writes."""
    manifest = make_manifest(stamp, **changes)
    snapshot, resources = (
        replace(file, sha256=hashlib.sha256(bytes(file.size)).hexdigest()) for file in manifest.files
    )
    return replace(manifest, snapshot=snapshot, resources=resources)


class FakePruneContext(FakeContext):
    """A step context whose backup locations are real directories, listed again for every view."""

    def __init__(self, root: Path, **rules: RetentionRule) -> None:
        super().__init__(make_healthy_view(), LocalRunner("masternode2"))  # type: ignore[arg-type]
        self.host_directory, self.local_directory, self.share_directory = (
            root / name for name in ("host", "here", "share")
        )
        for directory in (self.host_directory, self.local_directory, self.share_directory):
            directory.mkdir()
        self.layout = Layout(backups=str(self.host_directory), sudo=())
        store = ConfiguredStore(
            "share",
            lambda: DirectoryStore("share", self.share_directory),
            rules.get("store", RetentionRule()),
        )
        self.backup_locations = BackupLocations(
            "prod",
            self.local_directory,
            (store,),
            rules.get("here", RetentionRule()),
            rules.get("hosts", RetentionRule()),
        )
        self.stamps_before_restore: set[str] = set()  # stamps of the backups that were taken before a restore
        self.share_is_down = False
        self.clock_offset: float | None = None  # offset of the host's clock

    def write_backups(self, stamps: list[str], **changes: object) -> None:
        """Write the same backups to all three locations."""
        for stamp in stamps:
            local, share = self.local_directory / f"{stamp}-m2", self.share_directory / "prod" / f"{stamp}-m2"
            for directory in (local, share, self.host_directory):
                directory.mkdir(parents=True, exist_ok=True)
                (directory / f"snapshot_{stamp}.db").write_bytes(bytes(SNAPSHOT_BYTES))
                (directory / f"static_kuberesources_{stamp}.tar.gz").write_bytes(bytes(ARCHIVE_BYTES))
                (directory / f"snapshot_{stamp}{MANIFEST_SUFFIX}").write_text("{}")
        self.manifest_changes = changes

    def view(self) -> ClusterView:
        views = [
            LocationView(LOCAL_MACHINE, Reading(self._list_copies(LOCAL_MACHINE, self.local_directory), NOW)),
            LocationView(SHARE, Reading(self._list_copies(SHARE, self.share_directory), NOW)),
            LocationView(
                NODE2_LOCATION, Reading(self._list_copies(NODE2_LOCATION, self.host_directory), NOW)
            ),
        ]
        if self.share_is_down:
            down = SourceFailure(Fault.UNREACHABLE, "share does not answer.")
            views[1] = LocationView(SHARE, Reading(views[1].copies.value, NOW - 99, down, NOW - 9))
        files = tuple(
            file
            for copy in self._list_copies(NODE2_LOCATION, self.host_directory)
            for file in copy.file_set.files
        )
        facts = make_host_view(2).facts.value
        assert facts is not None
        host_view = make_host_view(
            2, facts=Reading(replace(facts, backups=files, clock_offset=self.clock_offset), NOW - 3)
        )
        return make_healthy_view(locations=tuple(views), hosts=(host_view,))

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.view()

    def _list_copies(self, location: Location, directory: Path) -> tuple[BackupCopy, ...]:
        files = [
            ListedFile(
                location.name,
                self._get_listed_directory(location, path),
                path.name,
                path.stat().st_size,
                1.0,
            )
            for path in directory.rglob("*")
            if path.is_file()
        ]
        identity = {
            "cluster_id": f"{make_healthy_view().members.value.cluster_id:x}",
            **self.manifest_changes,
        }  # type: ignore[union-attr]
        copies = build_backup_copies(
            location, files, {file: ManifestReading() for file in files if is_manifest(file)}, NOW
        )
        other = {**identity, "cluster_id": "bef0"}
        return tuple(
            replace(
                copy,
                manifest=None
                if copy.file_set.has_partial_file
                else make_manifest_of_zeros(
                    copy.file_set.stamp,
                    **(other if copy.file_set.stamp in self.stamps_before_restore else identity),
                ),
            )
            for copy in copies
        )

    def _get_listed_directory(self, location: Location, path: Path) -> str:
        inside = location.kind is LocationKind.STORE
        return path.parent.relative_to(self.share_directory).as_posix() if inside else str(path.parent)

    @property
    def remaining_stamps(self) -> dict[str, list[str]]:
        return {
            directory.name: sorted({p.name[9:26] for p in directory.rglob("snapshot_*.db")}, reverse=True)
            for directory in (self.host_directory, self.local_directory, self.share_directory)
        }


@pytest.fixture
def cluster(tmp_path: Path) -> FakePruneContext:
    rules = {"here": RetentionRule(count=3), "hosts": RetentionRule(count=1), "store": RetentionRule(count=4)}
    context = FakePruneContext(tmp_path, **rules)
    context.write_backups(STAMPS)
    return context


def run_prune(context: FakePruneContext, tmp_path: Path, *answers: UserAnswer) -> tuple[Ending, str, str]:
    plan = prune_plan.plan_prune(context.view(), context.backup_locations, procedure_id="prune-1")
    finished, user = run_procedure(plan, Journal(tmp_path / "journal"), *answers, context=context)
    gate = user.questions[0].gate if user.questions else None
    confirmation = "; ".join(f"{location}: {text}" for location, text in gate.facts) if gate else ""
    return finished.ending, finished.message, confirmation


def test_confirmed_prune_removes_the_listed_backups_from_every_location(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    ending, message, confirmation = run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert ending is Ending.DONE
    assert "local: 2 backups: 2026-09-18_020000 and 2026-09-17_020000" in confirmation
    assert "masternode2: 4 backups" in confirmation and "share: 1 backup" in confirmation
    assert "7 old backups removed." in message
    assert cluster.remaining_stamps == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS[:4]}
    assert not list(cluster.host_directory.glob(f"*2026-09-17*{MANIFEST_SUFFIX}"))
    assert not (cluster.local_directory / f"{STAMPS[4]}-m2").exists()


def test_backups_outside_the_configured_host_directory_are_kept(cluster: FakePruneContext) -> None:
    """etcdtui also lists backups in directories that it does not write to."""
    view = cluster.view()

    def with_backup_directory(directory: str) -> ClusterView:
        hosts = tuple(
            replace(h, facts=replace(h.facts, value=replace(h.facts.value, backup_directory=directory)))
            for h in view.hosts
            if h.facts.value is not None
        )
        return replace(view, hosts=hosts)

    on_host = [
        [
            removable.copy.location
            for removable in list_removable_backups(
                with_backup_directory(path), cluster.backup_locations, NOW
            )
        ].count(NODE2_LOCATION)
        for path in (str(cluster.host_directory), "/home/core/backup")
    ]
    assert on_host[0] > 0 and on_host[1] == 0


def test_backups_from_before_a_restore_are_kept_and_listed_in_the_output(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    """A restore changes the cluster ID. Backups with the old ID are kept under every rule."""
    cluster.stamps_before_restore = {STAMPS[4], STAMPS[3]}
    ending, message, confirmation = run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert ending is Ending.DONE
    kept_notes = [
        f"2 backups from before a restore are kept {place}: {STAMPS[3]} and {STAMPS[4]}."
        for place in ("on masternode2", "on this machine", "in “share”")
    ]
    assert all(note in confirmation for note in kept_notes)
    assert "you may need to go back" in confirmation
    assert cluster.remaining_stamps == {
        "host": [STAMPS[0], *STAMPS[3:]],
        "here": STAMPS,
        "share": STAMPS,
    }
    ending, message, confirmation = run_prune(cluster, tmp_path / "again")
    assert not confirmation and ending is Ending.DONE
    assert f"No backups needed to be removed. {' '.join(kept_notes)} No rule" in message


def test_note_on_backups_exempt_from_pruning_names_a_single_backup_or_shortens_a_long_list(
    cluster: FakePruneContext,
) -> None:
    def describe_exempt() -> str:
        return describe_exempt_backups(apply_retention_rules(cluster.view(), cluster.backup_locations, NOW))

    assert describe_exempt() == ""
    cluster.stamps_before_restore = {STAMPS[4]}
    assert f"1 backup from before a restore is kept in “share”: {STAMPS[4]}." in describe_exempt()
    more = [f"2026-08-{day:02}_020000" for day in (9, 8, 7)]
    cluster.write_backups(more)
    cluster.stamps_before_restore = {*STAMPS, *more}
    assert (
        "8 backups from before a restore are kept in “share”" in describe_exempt()
        and f"{STAMPS[4]} and 3 older." in describe_exempt()
    )


def test_backups_of_another_cluster_are_kept_and_their_removal_is_advised_only_if_it_is_gone(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    cluster.write_backups(STAMPS, cluster_id="0123", members=(make_member(7),), cluster="other")
    _, message, _ = run_prune(cluster, tmp_path)
    assert "Another cluster may be using the same location. Give each cluster its own" in message
    assert message.count("Remove") == 1 and "only if that cluster no longer exists" in message
    assert cluster.remaining_stamps["share"] == STAMPS


@pytest.mark.parametrize(
    ("kind", "is_open", "is_kept"),
    [("recover", True, True), ("recover", False, False), ("upload", True, False)],
)
def test_open_recovery_keeps_the_backups_from_before_it(
    cluster: FakePruneContext, kind: str, is_open: bool, is_kept: bool
) -> None:
    run = Mock(
        kind=kind, title="It", started_at=NOW, is_alive=False, is_resumable=is_open, is_half_done=False
    )
    assert bool(list_removable_backups(cluster.view(), cluster.backup_locations, NOW, [run])) is not is_kept


def test_no_backup_is_removed_or_reported_as_exempt_while_the_cluster_id_is_unknown(
    cluster: FakePruneContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unknown = replace(cluster.view(), members=Reading(None))
    monkeypatch.setattr(cluster, "view", lambda: unknown)
    assert describe_exempt_backups(apply_retention_rules(unknown, cluster.backup_locations, NOW)) == ""
    assert list_removable_backups(unknown, cluster.backup_locations, NOW) == ()
    ending, message, _ = run_prune(cluster, tmp_path, UserAnswer(UserChoice.STOP))
    assert ending is Ending.FAILED and "it is unknown which backups" in message


def test_abandoned_partial_download_is_pruned_locally_but_not_on_the_host(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    stamp = "2026-09-10_020000"
    for directory in (cluster.local_directory / f"{stamp}-m2", cluster.host_directory):
        directory.mkdir(exist_ok=True)
        (directory / f"snapshot_{stamp}.db.part").write_bytes(b"half")
    ending, _, confirmation = run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert ending is Ending.DONE and stamp in confirmation
    assert not (cluster.local_directory / f"{stamp}-m2").exists()
    # another program may still be writing it
    assert (cluster.host_directory / f"snapshot_{stamp}.db.part").exists()


def test_download_in_progress_is_not_removed(cluster: FakePruneContext, tmp_path: Path) -> None:
    stamp = "2026-09-10_020000"
    directory = cluster.local_directory / f"{stamp}-m2"
    directory.mkdir()
    with PartialFile(directory / f"snapshot_{stamp}.db") as partial:
        partial.write(b"half")
        ending, message, confirmation = run_prune(
            cluster, tmp_path, UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.STOP)
        )
    assert stamp in confirmation and ending is Ending.FAILED
    assert "7 of 8 removed. Another etcdtui process is writing" in message
    assert (directory / f"snapshot_{stamp}.db.part").read_bytes() == b"half"


def test_backup_that_is_being_uploaded_is_not_removed(cluster: FakePruneContext) -> None:
    copy = next(
        removable.copy
        for removable in list_removable_backups(cluster.view(), cluster.backup_locations, NOW)
        if removable.copy.location == LOCAL_MACHINE
    )
    directory = Path(copy.file_set.directory)
    with lock_directory(directory), pytest.raises(NotAllowed, match="is working on the backup"):
        remove_backup_copy(cluster, copy)  # type: ignore[arg-type]
    assert len(list(directory.iterdir())) == 3


def test_declined_prune_removes_nothing(cluster: FakePruneContext, tmp_path: Path) -> None:
    ending, _, _ = run_prune(cluster, tmp_path, UserAnswer(UserChoice.STOP))
    assert ending is Ending.CANCELLED
    assert cluster.remaining_stamps == dict.fromkeys(("host", "here", "share"), STAMPS)


def test_prune_with_nothing_to_remove_asks_for_no_confirmation(tmp_path: Path) -> None:
    context = FakePruneContext(tmp_path, here=RetentionRule(count=9))
    context.write_backups(STAMPS)
    ending, message, confirmation = run_prune(context, tmp_path)
    assert (ending, confirmation) == (Ending.DONE, "")
    assert message == "No backups needed to be removed."


def test_backups_of_another_cluster_are_kept(cluster: FakePruneContext, tmp_path: Path) -> None:
    cluster.manifest_changes = {"cluster_id": "dead"}
    assert run_prune(cluster, tmp_path)[2] == ""
    assert cluster.remaining_stamps == dict.fromkeys(("host", "here", "share"), STAMPS)


def test_location_that_cannot_be_listed_is_not_pruned(cluster: FakePruneContext, tmp_path: Path) -> None:
    cluster.share_is_down = True
    _, _, confirmation = run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert "share: " not in confirmation and "not pruned: share" in confirmation
    assert cluster.remaining_stamps["share"] == STAMPS


def change_listing(view: ClusterView, location: Location, **changes: object) -> ClusterView:
    if location.is_host:
        return replace(view, hosts=tuple(replace(h, facts=replace(h.facts, **changes)) for h in view.hosts))
    listings = (
        replace(listing, copies=replace(listing.copies, **changes))
        if listing.location == location
        else listing
        for listing in view.locations
    )
    return replace(view, locations=tuple(listings))


@pytest.mark.parametrize(("location", "key"), [(SHARE, "share"), (NODE2_LOCATION, "host")])
def test_location_that_does_not_answer_in_time_is_not_pruned_by_its_old_listing(
    cluster: FakePruneContext, tmp_path: Path, location: Location, key: str
) -> None:
    read_at = NOW - prune_steps.LISTING_TIMEOUT - 1
    cluster.refresh_backup_listings = lambda timeout: change_listing(
        cluster.view(), location, read_at=read_at
    )
    _, _, confirmation = run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert f"not pruned: {location.label}" in confirmation
    assert cluster.remaining_stamps[key] == STAMPS and cluster.remaining_stamps["here"] == STAMPS[:3]


def test_nothing_is_pruned_without_the_local_records_of_rehearsals(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    view = change_listing(cluster.view(), LOCAL_MACHINE, value=None, read_at=None)
    cluster.refresh_backup_listings = lambda timeout: view
    ending, _, _ = run_prune(cluster, tmp_path, UserAnswer(UserChoice.STOP))
    assert ending is not Ending.DONE
    assert cluster.remaining_stamps == dict.fromkeys(("host", "here", "share"), STAMPS)


def test_prune_by_age_is_refused_while_no_host_clock_is_known(cluster: FakePruneContext) -> None:
    view = change_listing(cluster.view(), NODE2_LOCATION, value=None, read_at=None)
    locations = replace(cluster.backup_locations, rule=RetentionRule(days=1))
    with pytest.raises(NotAllowed) as refusal:
        prune_plan.plan_prune(view, locations, procedure_id="prune-1")
    assert refusal.value.code is Refusal.STALE_DATA


def test_backup_that_appears_after_the_list_was_shown_is_kept(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    def add_backup_and_confirm() -> None:
        cluster.write_backups([*STAMPS, "2026-09-10_020000"])
        assert engine
        engine[0].answer(UserAnswer(UserChoice.PROCEED, step="thin"))

    engine: list[object] = []
    from tests.support.procedures.fakes import FakeUser

    user = FakeUser(add_backup_and_confirm)
    plan = prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-2")
    user.reactions.append((lambda event: True, lambda running_engine: engine.append(running_engine)))
    finished, _ = run_procedure(plan, Journal(tmp_path / "journal"), context=cluster, user=user)
    assert finished.ending is Ending.DONE
    assert "2026-09-10_020000" in cluster.remaining_stamps["here"]


def test_listed_backup_is_kept_if_newer_backups_vanish_before_the_confirmation(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    def delete_newest() -> None:
        for path in cluster.host_directory.glob(f"*{STAMPS[0]}*"):
            path.unlink()

    plan = prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-1")
    run_procedure(plan, Journal(tmp_path / "journal"), context=cluster, user=confirm_after(delete_newest))
    assert cluster.remaining_stamps["host"] == [STAMPS[1]]


def test_listed_backup_is_kept_if_newer_backups_vanish_between_two_removals(
    cluster: FakePruneContext, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def remove_and_lose_newest(context, copy) -> None:
        remove_backup_copy(context, copy)
        if copy.location.is_host:
            for path in cluster.host_directory.glob(f"*{STAMPS[0]}*"):
                path.unlink()

    monkeypatch.setattr(prune_steps, "remove_backup_copy", remove_and_lose_newest)
    plan = prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-1")
    journal, intervals = Journal(tmp_path / "journal"), replace(FAST_INTERVALS, max_precheck_age=0.0)
    finished, _ = run_procedure(
        plan, journal, UserAnswer(UserChoice.PROCEED), context=cluster, intervals=intervals
    )
    assert finished.ending is Ending.DONE and cluster.remaining_stamps["host"] == [STAMPS[2]]


def test_failure_in_a_store_is_reported_and_the_other_locations_are_still_pruned(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    class FakeFailingStore(DirectoryStore):
        def delete(self, name: str) -> None:
            from etcdtui.stores.base import StoreFault

            raise StoreFault("share refuses to delete.")

    store = replace(
        cluster.backup_locations.stores[0], open=lambda: FakeFailingStore("share", cluster.share_directory)
    )
    cluster.backup_locations = replace(cluster.backup_locations, stores=(store,))
    ending, message, _ = run_prune(
        cluster, tmp_path, UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.STOP)
    )
    assert ending is Ending.FAILED
    assert "6 of 7 removed. share refuses to delete." in message
    assert cluster.remaining_stamps == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS}


def test_removal_of_a_file_without_a_backup_name_is_refused(cluster: FakePruneContext) -> None:
    copy = list_removable_backups(cluster.view(), cluster.backup_locations, NOW)[0].copy
    bad = replace(
        copy, file_set=replace(copy.file_set, files=(replace(copy.file_set.files[0], name="../passwd"),))
    )
    with pytest.raises(NotAllowed, match="not the name of a backup file"):
        remove_backup_copy(cluster, bad)  # type: ignore[arg-type]


def test_prune_without_a_retention_rule_names_the_default_of_the_hosts(tmp_path: Path) -> None:
    context = FakePruneContext(tmp_path)
    plan = prune_plan.plan_prune(make_healthy_view(), context.backup_locations, procedure_id="prune-3")
    assert plan.summary == (("Hosts", "keep the newest 2, and all that have no copy off the cluster"),)


def test_minimum_for_the_hosts_widens_their_default_even_after_a_resume(tmp_path: Path) -> None:
    context = FakePruneContext(tmp_path)
    context.write_backups(STAMPS, etcd_version="3.5.21")
    with_flags = replace(context.backup_locations, host_minimum=RetentionRule(daily=4))
    resumed = rebuild_from_record(prune_plan.plan_prune(context.view(), with_flags, procedure_id="prune-4"))
    run_procedure(resumed, Journal(tmp_path / "journal"), UserAnswer(UserChoice.PROCEED), context=context)
    assert context.remaining_stamps["host"] == STAMPS[:4]


def test_resumed_prune_uses_the_rules_that_it_started_with(cluster: FakePruneContext, tmp_path: Path) -> None:
    original = prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-5")
    store = replace(cluster.backup_locations.stores[0], rule=RetentionRule(count=1))
    new = ConfiguredStore("new", store.open, RetentionRule(count=1))
    cluster.backup_locations = replace(
        cluster.backup_locations, rule=RetentionRule(count=1), stores=(store, new)
    )
    resumed = rebuild_from_record(original)
    ending = run_procedure(
        resumed, Journal(tmp_path / "journal"), UserAnswer(UserChoice.PROCEED), context=cluster
    )[0].ending
    assert ending is Ending.DONE
    assert cluster.remaining_stamps == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS[:4]}


def test_confirmation_list_names_every_backup_to_remove(cluster: FakePruneContext) -> None:
    rows = format_by_location(list_removable_backups(cluster.view(), cluster.backup_locations, NOW))
    assert sum(stamps.count("_020000") for _, stamps in rows) == 7


class TestClockOffset:
    """Rules by age apply only while the clocks of the hosts agree with this machine's clock."""

    @pytest.fixture
    def cluster(self, tmp_path: Path) -> FakePruneContext:
        copy = FakePruneContext(tmp_path, here=RetentionRule(days=30), hosts=RetentionRule(count=1))
        copy.write_backups(STAMPS)
        return copy

    @pytest.mark.parametrize("offset", [-400 * 86400.0, 301.0])
    def test_prune_by_age_is_refused_while_a_host_clock_is_wrong(
        self, cluster: FakePruneContext, tmp_path: Path, offset: float
    ) -> None:
        plan = prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-1")
        cluster.clock_offset = offset
        finished, user = run_procedure(
            plan, Journal(tmp_path / "journal"), UserAnswer(UserChoice.STOP), context=cluster
        )
        assert finished.ending is not Ending.DONE
        direction = "ahead of" if offset > 0 else "behind"
        (question,) = user.questions
        assert f"{direction} this machine's. The age of backups is uncertain" in question.message
        assert cluster.remaining_stamps["here"] == cluster.remaining_stamps["host"] == STAMPS
        with pytest.raises(NotAllowed, match="The clock of masternode2 is"):
            prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-2")

    def test_clock_offset_is_accepted_if_it_is_small_or_no_rule_uses_age(
        self, cluster: FakePruneContext, tmp_path: Path
    ) -> None:
        cluster.clock_offset = 299.0
        prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-1")
        cluster.clock_offset = 9000.0
        cluster.backup_locations = replace(cluster.backup_locations, rule=RetentionRule(count=1))
        prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-1")


def test_bookkeeping_files_are_removed_with_their_backup(cluster: FakePruneContext, tmp_path: Path) -> None:
    directory = cluster.local_directory / f"{STAMPS[4]}-m2"
    manifest = f"snapshot_{STAMPS[4]}{MANIFEST_SUFFIX}"
    for name in (".arrival.json", ".abc-1.age", f"{manifest}.refuted", f"{manifest}.1.part"):
        (directory / name).write_text("{}")
    run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert not directory.exists()


ORPHANED_MANIFEST = f"snapshot_{STAMPS[4]}{MANIFEST_SUFFIX}"


class TestOrphanedManifest:
    """A manifest without its files, as left by a removal that was interrupted."""

    @pytest.fixture
    def directories(self, cluster: FakePruneContext) -> dict[str, Path]:
        by_location = {
            "here": cluster.local_directory / f"{STAMPS[4]}-m2",
            "share": cluster.share_directory / "prod" / f"{STAMPS[4]}-m2",
        }
        by_location["host"] = cluster.host_directory
        for directory in by_location.values():
            for path in directory.glob(f"*{STAMPS[4]}*"):
                if not path.name.endswith(MANIFEST_SUFFIX):
                    path.unlink()
        return by_location

    def test_orphaned_manifest_is_removed_by_the_next_prune(
        self, cluster: FakePruneContext, directories: dict[str, Path], tmp_path: Path
    ) -> None:
        ending, message, confirmation = run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))
        assert ending is Ending.DONE and "3 leftover manifests" in message
        assert f"share: 1 leftover manifest: {STAMPS[4]}" in confirmation
        assert not any((directory / ORPHANED_MANIFEST).exists() for directory in directories.values())
        assert not directories["here"].exists()
        assert cluster.remaining_stamps == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS[:4]}

    def test_orphaned_manifest_is_not_listed_as_a_backup(
        self, cluster: FakePruneContext, directories: dict[str, Path]
    ) -> None:
        assert [b.stamp for b in cluster.view().known_backups].count(STAMPS[4]) == 0

    @pytest.mark.parametrize("location", ["here", "share", "host"])
    @pytest.mark.parametrize("file", [f"snapshot_{STAMPS[4]}.db", f"snapshot_{STAMPS[4]}.db.age"])
    def test_orphaned_manifest_is_kept_if_its_files_reappear(
        self, cluster: FakePruneContext, directories: dict[str, Path], location: str, file: str
    ) -> None:
        copy = next(
            removable.copy
            for removable in list_removable_backups(cluster.view(), cluster.backup_locations, NOW)
            if not removable.copy.file_set.files
            and removable.copy.location.name in (location, "masternode2")
            and (location == "host") == removable.copy.location.is_host
        )
        (directories[location] / file).write_bytes(b"back")
        with pytest.raises(NotAllowed, match=r"has reappeared .*, so its manifest is kept"):
            remove_backup_copy(cluster, copy)  # type: ignore[arg-type]
        assert (directories[location] / ORPHANED_MANIFEST).exists()

    def test_orphaned_manifest_of_another_cluster_is_kept(
        self, cluster: FakePruneContext, directories: dict[str, Path], tmp_path: Path
    ) -> None:
        cluster.manifest_changes = {"cluster_id": "dead"}
        assert "leftover" not in run_prune(cluster, tmp_path)[2]
        assert (directories["here"] / ORPHANED_MANIFEST).exists()

    def test_orphaned_manifest_is_kept_in_a_location_without_a_rule(
        self, cluster: FakePruneContext, directories: dict[str, Path], tmp_path: Path
    ) -> None:
        store = replace(cluster.backup_locations.stores[0], rule=RetentionRule())
        cluster.backup_locations = replace(cluster.backup_locations, stores=(store,))
        assert run_prune(cluster, tmp_path, UserAnswer(UserChoice.PROCEED))[0] is Ending.DONE
        assert (directories["share"] / ORPHANED_MANIFEST).exists() and not (
            directories["here"] / ORPHANED_MANIFEST
        ).exists()


def test_copy_left_on_a_host_by_a_restore_does_not_count_toward_the_limit(tmp_path: Path) -> None:
    context = FakePruneContext(tmp_path, hosts=RetentionRule(count=2))
    context.write_backups(STAMPS[:3])
    directory = context.host_directory / "restore-20260921-143000"
    directory.mkdir()
    for path in context.host_directory.glob(f"*{STAMPS[0]}*"):
        (directory / path.name).write_bytes(path.read_bytes())
    removable_backups = list_removable_backups(context.view(), context.backup_locations, NOW)
    assert [(removable.copy.location, removable.copy.file_set.stamp) for removable in removable_backups] == [
        (NODE2_LOCATION, STAMPS[2])
    ]


def with_failed_rehearsal(view: ClusterView, stamp: str) -> ClusterView:
    failed = Check(REHEARSAL_CHECK, CheckOutcome.FAILED, "It does NOT match the backup.")

    def add_failed_check(copy: BackupCopy) -> BackupCopy:
        if copy.manifest is None or copy.file_set.stamp != stamp:
            return copy
        return replace(copy, manifest=replace(copy.manifest, checks=(*copy.manifest.checks, failed)))

    local, *others = view.locations
    rehearsed_local = replace(
        local, copies=replace(local.copies, value=tuple(map(add_failed_check, local.copies.value or ())))
    )
    return replace(view, locations=(rehearsed_local, *others))


def test_backup_that_failed_its_rehearsal_does_not_displace_an_older_backup_in_a_store(
    tmp_path: Path,
) -> None:
    context = FakePruneContext(tmp_path, store=RetentionRule(count=1))
    context.write_backups(STAMPS[:2])
    view = context.view()
    (older,) = list_removable_backups(view, context.backup_locations, NOW)
    assert older.copy.file_set.stamp == STAMPS[1]
    assert list_removable_backups(with_failed_rehearsal(view, STAMPS[0]), context.backup_locations, NOW) == ()


def test_copy_that_records_a_failed_rehearsal_is_not_pruned(tmp_path: Path) -> None:
    """Without it the other copies would count as verified again."""
    context = FakePruneContext(tmp_path, here=RetentionRule(count=1))
    context.write_backups(STAMPS[:2])
    view = context.view()
    assert list_removable_backups(view, context.backup_locations, NOW)
    assert list_removable_backups(with_failed_rehearsal(view, STAMPS[1]), context.backup_locations, NOW) == ()


def test_copies_in_an_old_backup_directory_are_kept_and_do_not_count_toward_the_limit(tmp_path: Path) -> None:
    context = FakePruneContext(tmp_path, here=RetentionRule(count=2))
    context.write_backups(STAMPS)
    former = context.local_directory / "former"  # the fake lists everything below its local directory
    former.mkdir()
    for stamp in (STAMPS[0], STAMPS[4]):
        (context.local_directory / f"{stamp}-m2").rename(former / f"{stamp}-m2")
    (former / "orphan").mkdir()
    (former / "orphan" / f"snapshot_2026-09-01_020000{MANIFEST_SUFFIX}").write_text("{}")
    locations = replace(context.backup_locations, former_directories=(former,))
    assert [
        removable.copy.file_set.stamp for removable in list_removable_backups(context.view(), locations, NOW)
    ] == [STAMPS[3]]


def test_retention_rule_from_the_journal_does_not_apply_to_a_different_local_directory(
    cluster: FakePruneContext, tmp_path: Path
) -> None:
    recorded = rebuild_from_record(
        prune_plan.plan_prune(cluster.view(), cluster.backup_locations, procedure_id="prune-1")
    )
    assert recorded.decision.rules.apply_to(cluster.backup_locations).rule == RetentionRule(count=3)
    assert recorded.decision.rules.apply_to(
        replace(cluster.backup_locations, directory=tmp_path)
    ).rule.is_empty
