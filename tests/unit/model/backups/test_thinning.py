"""Pruning lists the backups that the rules allow to remove, then removes exactly those."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.local_files import PartialFile, lock_directory
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import ManifestReading, build_backup_copies, is_manifest
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.backups.verification import REHEARSAL_CHECK, Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup import prune_plan
from etcdtui.procedures.backup.foreign_backups import describe_exempt_backups
from etcdtui.procedures.backup.prune_steps import (
    apply_retention_rules,
    format_by_location,
    list_removable_backups,
    remove_backup_copy,
)
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.procedures import FakeWorld, run
from tests.support.backups.places import SIZE, TAR, manifest
from tests.support.prechecks.scene import confirm_after
from tests.support.records import rebuild_from_record
from tests.views import NOW, healthy, host

CLUSTER = "c1"
STAMPS = [f"2026-09-{day:02}_020000" for day in (21, 20, 19, 18, 17)]
SHARE = Location(LocationKind.STORE, "share")
M2 = Location(LocationKind.HOST, "masternode2")


class World(FakeWorld):
    """A step context whose backup locations are real directories, listed again for every view."""

    def __init__(self, root: Path, **rules: RetentionRule) -> None:
        super().__init__(healthy(), LocalRunner("masternode2"))  # type: ignore[arg-type]
        self.host, self.here, self.share = (root / name for name in ("host", "here", "share"))
        for folder in (self.host, self.here, self.share):
            folder.mkdir()
        self.layout = Layout(backups=str(self.host), sudo=())
        shelf = ConfiguredStore(
            "share", lambda: DirectoryStore("share", self.share), rules.get("store", RetentionRule())
        )
        self.backup_locations = BackupLocations(
            "prod",
            self.here,
            (shelf,),
            rules.get("here", RetentionRule()),
            rules.get("hosts", RetentionRule()),
        )
        self.before: set[str] = set()  # stamps of the backups that were taken before a restore
        self.broken = False
        self.offset: float | None = None  # offset of the host's clock

    def fill(self, stamps: list[str], **changes: object) -> None:
        """Write the same backups to all three locations."""
        for stamp in stamps:
            here, share = self.here / f"{stamp}-m2", self.share / "prod" / f"{stamp}-m2"
            for folder in (here, share, self.host):
                folder.mkdir(parents=True, exist_ok=True)
                (folder / f"snapshot_{stamp}.db").write_bytes(bytes(SIZE))
                (folder / f"static_kuberesources_{stamp}.tar.gz").write_bytes(bytes(TAR))
                (folder / f"snapshot_{stamp}{MANIFEST_SUFFIX}").write_text("{}")
        self.changes = changes

    def view(self) -> ClusterView:
        views = [
            LocationView(LOCAL_MACHINE, Reading(self._sets(LOCAL_MACHINE, self.here), NOW)),
            LocationView(SHARE, Reading(self._sets(SHARE, self.share), NOW)),
            LocationView(M2, Reading(self._sets(M2, self.host), NOW)),
        ]
        if self.broken:
            down = Problem(Fault.UNREACHABLE, "share does not answer.")
            views[1] = LocationView(SHARE, Reading(views[1].copies.value, NOW - 99, down, NOW - 9))
        files = tuple(file for placed in self._sets(M2, self.host) for file in placed.file_set.files)
        facts = host(2).facts.value
        assert facts is not None
        looked = host(2, facts=Reading(replace(facts, backups=files, clock_offset=self.offset), NOW - 3))
        return healthy(locations=tuple(views), hosts=(looked,))

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return self.view()

    def _sets(self, place: Location, folder: Path) -> tuple[BackupCopy, ...]:
        found = [
            ListedFile(place.label, self._folder(place, path), path.name, path.stat().st_size, 1.0)
            for path in folder.rglob("*")
            if path.is_file()
        ]
        identity = {"cluster_id": f"{healthy().members.value.cluster_id:x}", **self.changes}  # type: ignore[union-attr]
        sets = build_backup_copies(
            place, found, {file: ManifestReading() for file in found if is_manifest(file)}, NOW
        )
        other = {**identity, "cluster_id": "bef0"}
        return tuple(
            replace(
                s,
                manifest=None
                if s.file_set.has_partial_file
                else manifest(s.file_set.stamp, **(other if s.file_set.stamp in self.before else identity)),
            )
            for s in sets
        )

    def _folder(self, place: Location, path: Path) -> str:
        inside = place.kind is LocationKind.STORE
        return path.parent.relative_to(self.share).as_posix() if inside else str(path.parent)

    @property
    def left(self) -> dict[str, list[str]]:
        return {
            folder.name: sorted({p.name[9:26] for p in folder.rglob("snapshot_*.db")}, reverse=True)
            for folder in (self.host, self.here, self.share)
        }


@pytest.fixture
def world(tmp_path: Path) -> World:
    rules = {"here": RetentionRule(count=3), "hosts": RetentionRule(count=1), "store": RetentionRule(count=4)}
    found = World(tmp_path, **rules)
    found.fill(STAMPS)
    return found


def thin(context: World, tmp_path: Path, *answers: UserAnswer) -> tuple[Ending, str, str]:
    made = prune_plan.plan_prune(context.view(), context.backup_locations, procedure_id="prune-1")
    finished, human = run(made, Journal(tmp_path / "journal"), *answers, context=context)
    gate = human.questions[0].gate if human.questions else None
    asked = "; ".join(f"{place}: {words}" for place, words in gate.facts) if gate else ""
    return finished.ending, finished.message, asked


def test_shown_then_removed_in_every_place(world: World, tmp_path: Path) -> None:
    ending, sentence, asked = thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert ending is Ending.DONE
    assert "here: 2 backups: 2026-09-18_020000 and 2026-09-17_020000" in asked
    assert "masternode2: 4 backups" in asked and "share: 1 backup" in asked
    assert "7 old backups removed." in sentence
    assert world.left == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS[:4]}
    assert not list(world.host.glob(f"*2026-09-17*{MANIFEST_SUFFIX}"))
    assert not (world.here / f"{STAMPS[4]}-m2").exists()


def test_what_others_put_on_a_host_stays(world: World) -> None:
    """etcdtui also lists backups in directories that it does not write to."""
    view = world.view()

    def in_folder(folder: str) -> ClusterView:
        hosts = tuple(
            replace(h, facts=replace(h.facts, value=replace(h.facts.value, backup_directory=folder)))
            for h in view.hosts
            if h.facts.value is not None
        )
        return replace(view, hosts=hosts)

    on_host = [
        [
            each.copy.location for each in list_removable_backups(in_folder(f), world.backup_locations, NOW)
        ].count(M2)
        for f in (str(world.host), "/home/core/backup")
    ]
    assert on_host[0] > 0 and on_host[1] == 0


def test_those_from_before_a_restore_stay_and_are_named(world: World, tmp_path: Path) -> None:
    """A restore changes the cluster ID. Backups with the old ID are kept under every rule."""
    world.before = {STAMPS[4], STAMPS[3]}
    ending, sentence, asked = thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert ending is Ending.DONE
    stay = f"2 backups from before a restore are kept: {STAMPS[3]} and {STAMPS[4]}."
    for where in ("Here", "On masternode2", "On share"):
        assert f"{where}, {stay}" in asked
    assert "remove them by hand" in asked
    assert world.left == {
        "host": [STAMPS[0], *STAMPS[3:]],
        "here": STAMPS,
        "share": STAMPS,
    }
    ending, sentence, asked = thin(world, tmp_path / "again")
    assert not asked and ending is Ending.DONE
    assert (
        f"No backups needed to be removed. On masternode2, {stay} Here, {stay} On share, {stay} No rule"
        in sentence
    )


def test_one_alone_and_many_of_another_cluster(world: World) -> None:
    def said() -> str:
        return describe_exempt_backups(apply_retention_rules(world.view(), world.backup_locations, NOW))

    assert said() == ""
    world.before = {STAMPS[4]}
    assert f"On share, 1 backup from before a restore is kept: {STAMPS[4]}." in said()
    more = [f"2026-08-{day:02}_020000" for day in (9, 8, 7)]
    world.fill(more)
    world.before = {*STAMPS, *more}
    assert (
        "On share, 8 backups from before a restore are kept" in said()
        and f"{STAMPS[4]} and 3 older." in said()
    )


def test_while_the_clusters_own_id_is_not_known_nobody_is_called_a_stranger(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unknown = replace(world.view(), members=Reading(None))
    monkeypatch.setattr(world, "view", lambda: unknown)
    assert describe_exempt_backups(apply_retention_rules(unknown, world.backup_locations, NOW)) == ""
    assert list_removable_backups(unknown, world.backup_locations, NOW) == ()
    ending, sentence, _ = thin(world, tmp_path)
    assert ending is Ending.DONE and sentence.endswith("No backups needed to be removed.")


def test_what_a_fetch_that_was_given_up_left_here_goes_with_the_old_ones(
    world: World, tmp_path: Path
) -> None:
    stamp = "2026-09-10_020000"
    for folder in (world.here / f"{stamp}-m2", world.host):
        folder.mkdir(exist_ok=True)
        (folder / f"snapshot_{stamp}.db.part").write_bytes(b"half")
    ending, _, asked = thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert ending is Ending.DONE and stamp in asked
    assert not (world.here / f"{stamp}-m2").exists()
    # another program may still be writing it
    assert (world.host / f"snapshot_{stamp}.db.part").exists()


def test_what_is_still_being_fetched_however_slowly_stays(world: World, tmp_path: Path) -> None:
    stamp = "2026-09-10_020000"
    folder = world.here / f"{stamp}-m2"
    folder.mkdir()
    with PartialFile(folder / f"snapshot_{stamp}.db") as landing:
        landing.write(b"half")
        ending, sentence, asked = thin(
            world, tmp_path, UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.STOP)
        )
    assert stamp in asked and ending is Ending.FAILED
    assert "7 of 8 removed. Another etcdtui process is writing" in sentence
    assert (folder / f"snapshot_{stamp}.db.part").read_bytes() == b"half"


def test_what_is_being_uploaded_stays(world: World) -> None:
    found = next(
        g.copy
        for g in list_removable_backups(world.view(), world.backup_locations, NOW)
        if g.copy.location == LOCAL_MACHINE
    )
    folder = Path(found.file_set.directory)
    with lock_directory(folder), pytest.raises(NotAllowed, match="is working on the backup"):
        remove_backup_copy(world, found)  # type: ignore[arg-type]
    assert len(list(folder.iterdir())) == 3


def test_refused_nothing_goes(world: World, tmp_path: Path) -> None:
    ending, _, _ = thin(world, tmp_path, UserAnswer(UserChoice.STOP))
    assert ending is Ending.CANCELLED
    assert world.left == dict.fromkeys(("host", "here", "share"), STAMPS)


def test_nothing_to_remove_asks_nothing(tmp_path: Path) -> None:
    context = World(tmp_path, here=RetentionRule(count=9))
    context.fill(STAMPS)
    ending, sentence, asked = thin(context, tmp_path)
    assert (ending, asked) == (Ending.DONE, "")
    assert sentence == "No backups needed to be removed."


def test_another_clusters_backups_stay(world: World, tmp_path: Path) -> None:
    world.changes = {"cluster_id": "dead"}
    assert thin(world, tmp_path)[2] == ""
    assert world.left == dict.fromkeys(("host", "here", "share"), STAMPS)


def test_a_place_that_cannot_be_listed_is_left_alone(world: World, tmp_path: Path) -> None:
    world.broken = True
    _, _, asked = thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert "share" not in asked
    assert world.left["share"] == STAMPS


def test_what_came_after_the_list_was_shown_stays(world: World, tmp_path: Path) -> None:
    def later() -> None:
        world.fill([*STAMPS, "2026-09-10_020000"])
        assert engine
        engine[0].answer(UserAnswer(UserChoice.PROCEED, step="thin"))

    engine: list[object] = []
    from tests.procedures import Human

    human = Human(later)
    made = prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-2")
    human.on.append((lambda event: True, lambda found: engine.append(found)))
    finished, _ = run(made, Journal(tmp_path / "journal"), context=world, human=human)
    assert finished.ending is Ending.DONE
    assert "2026-09-10_020000" in world.left["here"]


def test_a_listed_backup_stays_when_newer_ones_vanish_before_the_answer(world: World, tmp_path: Path) -> None:
    def delete_newest() -> None:
        for path in world.host.glob(f"*{STAMPS[0]}*"):
            path.unlink()

    made = prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-1")
    run(made, Journal(tmp_path / "journal"), context=world, human=confirm_after(delete_newest))
    assert world.left["host"] == [STAMPS[1]]


def test_a_place_that_fails_while_removing_is_told_and_the_rest_goes_on(world: World, tmp_path: Path) -> None:
    class Broken(DirectoryStore):
        def delete(self, name: str) -> None:
            from etcdtui.stores.base import StoreFault

            raise StoreFault("share refuses to delete.")

    shelf = replace(world.backup_locations.stores[0], open=lambda: Broken("share", world.share))
    world.backup_locations = replace(world.backup_locations, stores=(shelf,))
    ending, sentence, _ = thin(world, tmp_path, UserAnswer(UserChoice.PROCEED), UserAnswer(UserChoice.STOP))
    assert ending is Ending.FAILED
    assert "6 of 7 removed. share refuses to delete." in sentence
    assert world.left == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS}


def test_names_that_are_not_of_a_backup_are_refused(world: World) -> None:
    found = list_removable_backups(world.view(), world.backup_locations, NOW)[0].copy
    bad = replace(
        found, file_set=replace(found.file_set, files=(replace(found.file_set.files[0], name="../passwd"),))
    )
    with pytest.raises(NotAllowed, match="not the name of a backup file"):
        remove_backup_copy(world, bad)  # type: ignore[arg-type]


def test_without_a_rule_nothing_is_planned(tmp_path: Path) -> None:
    context = World(tmp_path)
    with pytest.raises(NotAllowed, match="no retention rule"):
        prune_plan.plan_prune(healthy(), context.backup_locations, procedure_id="prune-3")


def test_gone_on_with_it_keeps_to_the_rules_it_began_with(world: World, tmp_path: Path) -> None:
    began = prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-5")
    shelf = replace(world.backup_locations.stores[0], rule=RetentionRule(count=1))
    new = ConfiguredStore("new", shelf.open, RetentionRule(count=1))
    world.backup_locations = replace(world.backup_locations, rule=RetentionRule(count=1), stores=(shelf, new))
    again = rebuild_from_record(began)
    ending = run(again, Journal(tmp_path / "journal"), UserAnswer(UserChoice.PROCEED), context=world)[
        0
    ].ending
    assert ending is Ending.DONE
    assert world.left == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS[:4]}


def test_the_list_names_every_backup(world: World) -> None:
    words = format_by_location(list_removable_backups(world.view(), world.backup_locations, NOW))
    assert sum(stamps.count("_020000") for _, stamps in words) == 7


class TestClock:
    """Rules by age apply only while the clocks of the hosts agree with this machine's clock."""

    @pytest.fixture
    def world(self, tmp_path: Path) -> World:
        found = World(tmp_path, here=RetentionRule(days=30), hosts=RetentionRule(count=1))
        found.fill(STAMPS)
        return found

    @pytest.mark.parametrize("offset", [-400 * 86400.0, 301.0])
    def test_by_days_nothing_goes_while_a_clock_is_off(
        self, world: World, tmp_path: Path, offset: float
    ) -> None:
        made = prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-1")
        world.offset = offset
        finished, human = run(made, Journal(tmp_path / "journal"), UserAnswer(UserChoice.STOP), context=world)
        assert finished.ending is not Ending.DONE
        way = "ahead of" if offset > 0 else "behind"
        (asked,) = human.questions
        assert f"{way} this machine's. The age of backups is uncertain" in asked.message
        assert world.left["here"] == world.left["host"] == STAMPS
        with pytest.raises(NotAllowed, match="The clock of masternode2 is"):
            prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-2")

    def test_a_little_is_no_matter_nor_is_it_where_no_days_are_counted(
        self, world: World, tmp_path: Path
    ) -> None:
        world.offset = 299.0
        prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-1")
        world.offset = 9000.0
        world.backup_locations = replace(world.backup_locations, rule=RetentionRule(count=1))
        prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-1")


def test_what_etcdtui_noted_for_itself_goes_with_the_backup(world: World, tmp_path: Path) -> None:
    folder = world.here / f"{STAMPS[4]}-m2"
    manifest = f"snapshot_{STAMPS[4]}{MANIFEST_SUFFIX}"
    for name in (".arrival.json", ".abc-1.age", f"{manifest}.refuted", f"{manifest}.1.part"):
        (folder / name).write_text("{}")
    thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))
    assert not folder.exists()


ORPHAN = f"snapshot_{STAMPS[4]}{MANIFEST_SUFFIX}"


class TestAManifestWhoseFilesAreGone:
    """A manifest without its files, as left by a removal that was interrupted."""

    @pytest.fixture
    def places(self, world: World) -> dict[str, Path]:
        found = {"here": world.here / f"{STAMPS[4]}-m2", "share": world.share / "prod" / f"{STAMPS[4]}-m2"}
        found["host"] = world.host
        for folder in found.values():
            for path in folder.glob(f"*{STAMPS[4]}*"):
                if not path.name.endswith(MANIFEST_SUFFIX):
                    path.unlink()
        return found

    def test_is_taken_away_by_the_next_prune(
        self, world: World, places: dict[str, Path], tmp_path: Path
    ) -> None:
        ending, sentence, asked = thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))
        assert ending is Ending.DONE and "3 leftover manifests" in sentence
        assert f"share: 1 leftover manifest: {STAMPS[4]}" in asked
        assert not any((folder / ORPHAN).exists() for folder in places.values())
        assert not places["here"].exists()
        assert world.left == {"host": STAMPS[:1], "here": STAMPS[:3], "share": STAMPS[:4]}

    def test_is_no_backup_in_any_list(self, world: World, places: dict[str, Path]) -> None:
        assert [b.stamp for b in world.view().known_backups].count(STAMPS[4]) == 0

    @pytest.mark.parametrize("place", ["here", "share", "host"])
    @pytest.mark.parametrize("file", [f"snapshot_{STAMPS[4]}.db", f"snapshot_{STAMPS[4]}.db.age"])
    def test_stays_when_its_files_are_there_again(
        self, world: World, places: dict[str, Path], place: str, file: str
    ) -> None:
        found = next(
            g.copy
            for g in list_removable_backups(world.view(), world.backup_locations, NOW)
            if not g.copy.file_set.files
            and g.copy.location.label in (place, "masternode2")
            and (place == "host") == g.copy.location.is_host
        )
        (places[place] / file).write_bytes(b"back")
        with pytest.raises(NotAllowed, match=r"has reappeared in .*, so its manifest is kept"):
            remove_backup_copy(world, found)  # type: ignore[arg-type]
        assert (places[place] / ORPHAN).exists()

    def test_of_another_cluster_or_unknown_stays(
        self, world: World, places: dict[str, Path], tmp_path: Path
    ) -> None:
        world.changes = {"cluster_id": "dead"}
        assert "leftover" not in thin(world, tmp_path)[2]
        assert (places["here"] / ORPHAN).exists()

    def test_in_a_place_without_a_rule_stays(
        self, world: World, places: dict[str, Path], tmp_path: Path
    ) -> None:
        shelf = replace(world.backup_locations.stores[0], rule=RetentionRule())
        world.backup_locations = replace(world.backup_locations, stores=(shelf,))
        assert thin(world, tmp_path, UserAnswer(UserChoice.PROCEED))[0] is Ending.DONE
        assert (places["share"] / ORPHAN).exists() and not (places["here"] / ORPHAN).exists()


def test_the_copy_that_a_restore_leaves_on_its_host_uses_up_no_place(tmp_path: Path) -> None:
    context = World(tmp_path, hosts=RetentionRule(count=2))
    context.fill(STAMPS[:3])
    folder = context.host / "restore-20260921-143000"
    folder.mkdir()
    for path in context.host.glob(f"*{STAMPS[0]}*"):
        (folder / path.name).write_bytes(path.read_bytes())
    going = list_removable_backups(context.view(), context.backup_locations, NOW)
    assert [(one.copy.location, one.copy.file_set.stamp) for one in going] == [(M2, STAMPS[2])]


def failed_its_rehearsal(view: ClusterView, stamp: str) -> ClusterView:
    failed = Check(REHEARSAL_CHECK, CheckOutcome.FAILED, "It does NOT match the backup.")

    def rehearsed(copy: BackupCopy) -> BackupCopy:
        if copy.manifest is None or copy.file_set.stamp != stamp:
            return copy
        return replace(copy, manifest=replace(copy.manifest, checks=(*copy.manifest.checks, failed)))

    here, *others = view.locations
    tried = replace(here, copies=replace(here.copies, value=tuple(map(rehearsed, here.copies.value or ()))))
    return replace(view, locations=(tried, *others))


def test_a_copy_of_a_backup_that_failed_its_rehearsal_here_replaces_no_older_one(tmp_path: Path) -> None:
    context = World(tmp_path, store=RetentionRule(count=1))
    context.fill(STAMPS[:2])
    view = context.view()
    (older,) = list_removable_backups(view, context.backup_locations, NOW)
    assert older.copy.file_set.stamp == STAMPS[1]
    assert list_removable_backups(failed_its_rehearsal(view, STAMPS[0]), context.backup_locations, NOW) == ()


def test_the_record_of_a_failed_rehearsal_is_not_pruned(tmp_path: Path) -> None:
    """Without it the other copies would count as verified again."""
    context = World(tmp_path, here=RetentionRule(count=1))
    context.fill(STAMPS[:2])
    view = context.view()
    assert list_removable_backups(view, context.backup_locations, NOW)
    assert list_removable_backups(failed_its_rehearsal(view, STAMPS[1]), context.backup_locations, NOW) == ()


def test_copies_in_a_former_directory_stay_and_displace_none(tmp_path: Path) -> None:
    context = World(tmp_path, here=RetentionRule(count=2))
    context.fill(STAMPS)
    former = context.here / "former"  # the fake lists everything below its local directory
    former.mkdir()
    for stamp in (STAMPS[0], STAMPS[4]):
        (context.here / f"{stamp}-m2").rename(former / f"{stamp}-m2")
    (former / "orphan").mkdir()
    (former / "orphan" / f"snapshot_2026-09-01_020000{MANIFEST_SUFFIX}").write_text("{}")
    locations = replace(context.backup_locations, former_directories=(former,))
    assert [each.copy.file_set.stamp for each in list_removable_backups(context.view(), locations, NOW)] == [
        STAMPS[3]
    ]


def test_recorded_rule_prunes_no_other_local_directory(world: World, tmp_path: Path) -> None:
    recorded = rebuild_from_record(
        prune_plan.plan_prune(world.view(), world.backup_locations, procedure_id="prune-1")
    )
    assert recorded.decision.rules.apply_to(world.backup_locations).rule == RetentionRule(count=3)
    assert recorded.decision.rules.apply_to(replace(world.backup_locations, directory=tmp_path)).rule.is_empty
