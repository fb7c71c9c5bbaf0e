"""Prune old backups on hosts, on this machine and in stores. They are listed before they are removed."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.local_files import PART, Landing, alone_in, faults, sync_folder
from etcdtui.model.backups.file_names import AGE, manifest_name
from etcdtui.model.backups.locations import HERE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import SUFFIX
from etcdtui.model.backups.origin import Origin, RunningCluster, identify
from etcdtui.model.backups.retention import Doomed, Kept, Rule, doomed
from etcdtui.model.cluster.backup_inventory import identity_of, silent
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.choose_host import CLOCK
from etcdtui.procedures.backup.decision import Retention
from etcdtui.procedures.backup.download import NAME as ARRIVAL
from etcdtui.procedures.backup.fetch_steps import NAME as FETCHED
from etcdtui.procedures.backup.foreign_backups import strangers
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.procedure import Gate, Labelled, Reporter, StepContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.shell import script
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import age, clean, counted, listed, size

REMOVING = 60.0  # seconds for removing files on a host
LOOK = 30.0  # seconds to wait for fresh listings of all locations
NOTES = (ARRIVAL, FETCHED, ".*.age", f"*{SUFFIX}.refuted", f"*.json.*{PART}")
"""Auxiliary files next to a backup: download records, encrypted files from an interrupted transfer,
invalidated manifests, and partial versions of any of these.
"""
THERE = 3  # the script found that the backup's files exist again
REMOVED: Final = Change("old backups are removed", "cannot be undone")
_ORPHAN = script("backup/orphan")
_OURS = re.compile(
    r"(?:snapshot_\d{4}-\d\d-\d\d_\d{6}(?:__POSSIBLY_DIRTY__)?(?:\.db|\.manifest\.json)"
    r"|static_kuberesources_\d{4}-\d\d-\d\d_\d{6}(?:__POSSIBLY_DIRTY__)?\.tar\.gz)(?:\.age|\.part)?\Z"
)


@dataclass(frozen=True, slots=True)
class Pruned:
    """A backup to remove from one location, and the reason."""

    placed: BackupCopy
    why: str

    @property
    def key(self) -> tuple[str, str, str]:
        return self.placed.place.label, self.placed.set.directory, self.placed.set.stamp


def rules_of(locations: BackupLocations) -> Callable[[Location], Rule]:
    """Return a function that gives the configured retention rule of a location."""
    stores = {store.name: store.rule for store in locations.stores}

    def rule(place: Location) -> Rule:
        match place.kind:
            case LocationKind.HOST:
                return locations.rule_on_hosts
            case LocationKind.HERE:
                return locations.rule
        return stores.get(place.name, Rule())

    return rule


def rulings(view: ClusterView, locations: BackupLocations, now: float) -> Mapping[Location, Doomed]:
    """Decide what to keep and what to remove in each location that has a rule and can be listed."""
    rule_of, cluster, unlisted = rules_of(locations), identity_of(view), silent(view)
    placed: dict[Location, list[Kept]] = {}
    for backup in view.known_backups:
        for copy in backup.copies:
            if not _of_others(view, locations, copy):
                placed.setdefault(copy.place, []).append(_kept(backup, copy, cluster))
    return {
        place: doomed(copies, rule_of(place), now, zone=None)
        for place, copies in placed.items()
        if place not in unlisted and not rule_of(place).empty
    }


def _of_others(view: ClusterView, locations: BackupLocations, copy: BackupCopy) -> bool:
    """Return whether the copy is outside etcdtui's backup directory, on this machine or on a host.

    Such backups are left to their owners and do not count towards a rule.
    """
    if copy.place.kind is LocationKind.HERE:
        return locations.is_former(copy.set.directory)
    facts = next(
        (h.facts.value for h in view.hosts if copy.place.is_host and h.name == copy.place.name), None
    )
    ours = facts.backup_directory if facts else ""
    return bool(ours) and not f"{copy.set.directory}/".startswith(f"{ours}/")


def sure_of_the_time(view: ClusterView, locations: BackupLocations) -> None:
    """Raise NotAllowed if a rule counts days and a host's clock differs from the local one.

    With a wrong clock, every backup could look too old.
    """
    if not any(rule.days for rule in locations.rules):
        return
    for host in view.hosts:
        offset = host.facts.value.clock_offset if host.facts.value else None
        if offset is not None and abs(offset) > CLOCK:
            way = "ahead of" if offset > 0 else "behind"
            raise NotAllowed(
                f"The clock of {host.name} is {age(abs(offset))} {way} this machine's. The age of backups is "
                "uncertain, so none are removed.",
                "Compare chrony on the hosts with this machine's clock, then try again.",
                code=Refusal.CLOCK_OFF,
            )


def _origin(copy: BackupCopy, cluster: RunningCluster) -> Origin:
    """Determine which cluster a backup belongs to.

    Because a removal cannot be undone, it counts as this cluster's only if the etcd cluster ID matches too.
    """
    manifest = copy.manifest
    if manifest is None:
        # Partial files in this cluster's own directory were left by an abandoned fetch.
        left = copy.place == HERE and copy.set.partial and not (copy.trouble or copy.unread)
        return Origin.THIS if left and cluster.etcd_id else Origin.UNKNOWN
    origin = identify(manifest, cluster).origin
    unproven = origin is Origin.THIS and not (cluster.etcd_id and manifest.cluster_id == cluster.etcd_id)
    return Origin.UNKNOWN if unproven else origin


def removable_backups(view: ClusterView, locations: BackupLocations, now: float) -> tuple[Pruned, ...]:
    """List everything to remove: backups by location, newest first, and then manifests without files."""
    backups = (
        Pruned(ruling.backup.key, ", ".join(ruling.reasons))  # type: ignore[arg-type]
        for ruled in rulings(view, locations, now).values()
        for ruling in ruled.delete
    )
    return (*backups, *_orphans(view, locations))


def _orphans(view: ClusterView, locations: BackupLocations) -> Iterator[Pruned]:
    """Yield this cluster's manifests whose files are gone. An interrupted removal leaves them behind."""
    rule_of, cluster, unlisted = rules_of(locations), identity_of(view), silent(view)
    for seen in view.places:
        if seen.place in unlisted or rule_of(seen.place).empty:
            continue
        for placed in seen.sets.value or ():
            manifest = placed.manifest
            ours = _origin(placed, cluster) is Origin.THIS and not _of_others(view, locations, placed)
            if manifest is None or placed.set.files or not ours:
                continue
            if manifest.snapshot.name.removesuffix(".db") + SUFFIX == manifest_name(placed.set):
                yield Pruned(placed, "its files are already gone")


def lines_by_location(pruned: Sequence[Pruned]) -> Labelled:
    """Return a line for the backups, and one for the leftover manifests, in each location."""
    places: dict[str, list[Pruned]] = {}
    for each in pruned:
        places.setdefault(each.placed.place.label, []).append(each)
    lines: list[tuple[str, str]] = []
    for label, there in places.items():
        for what, some in (
            ("backup", [each for each in there if each.placed.set.files]),
            ("leftover manifest", [each for each in there if not each.placed.set.files]),
        ):
            stamps = listed([each.placed.set.stamp for each in some])
            if some:
                lines.append((label, f"{counted(len(some), what)}: {stamps}"))
    return tuple(lines)


class Thinning:
    """Asks for confirmation, then removes exactly what was listed.

    It uses the recorded ``rules``, or the currently configured ones if they are None.
    """

    def __init__(self, rules: Retention | None = None, *, optional: bool = True) -> None:
        self._rules = rules
        self._optional = optional
        self._shown: frozenset[tuple[str, str, str]] = frozenset()

    def ask(self, world: StepContext) -> Gate:
        """Return the gate that lists what will be removed.

        No question is asked if there is nothing to remove, or if that cannot be determined. The step's action
        reports those cases.
        """
        removable: tuple[Pruned, ...] = ()
        with suppress(NotAllowed):
            removable, stay = self._going(world)
        self._shown = frozenset(each.key for each in removable)
        if not removable:
            return Gate()
        total = size(sum(each.placed.set.size for each in removable))
        prompt = f"Remove {counted(len(removable), 'old backup')} ({total})? This cannot be undone."
        facts = lines_by_location(removable)
        if stay:
            facts = (*facts, ("Kept", stay))
        return Gate(GateKind.CONFIRM, prompt=prompt, optional=self._optional, facts=facts, action="Remove")

    def work(self, world: StepContext, report: Reporter) -> CheckResult:
        """Remove the backups that were listed and that the rules still allow to be removed."""
        may_go, stay = self._going(world)
        removable = [each for each in may_go if each.key in self._shown]
        if not removable:
            return CheckResult(True, f"No backups needed to be removed. {stay}".rstrip())
        failed: list[str] = []
        gone = 0
        for each in removable:
            if report.cancelled.is_set():
                break
            try:
                remove(world, each.placed)
                gone += 1
                report.say(f"removed {each.placed.place.label}: {each.placed.set.stamp} ({each.why})")
            except EtcdTuiError as exc:
                failed.append(str(exc))
                report.say(f"NOT removed {each.placed.place.label}: {each.placed.set.stamp}: {exc.message}")
        world.look_at_places(LOOK)
        if failed:
            return CheckResult(False, f"{gone} of {len(removable)} removed. {failed[0]}")
        left = sum(not each.placed.set.files for each in removable[:gone])
        return CheckResult(True, f"{_counts(gone - left, left)} removed.")

    def _going(self, world: StepContext) -> tuple[tuple[Pruned, ...], str]:
        """Return the backups to remove, and a message about those that are kept because of their origin."""
        locations = self._rules.apply(world.backup_locations) if self._rules else world.backup_locations
        view = world.look_at_places(LOOK)
        sure_of_the_time(view, locations)
        stay = strangers(rulings(view, locations, world.now()))
        return removable_backups(view, locations, world.now()), stay


def remove(world: StepContext, placed: BackupCopy) -> None:
    """Remove the files of one backup from one location. The manifest goes last, because it identifies them.

    Raises NotAllowed if a name is not that of a backup file. The location's errors are passed on.
    """
    names = [*(placed.stored_name(file) for file in placed.set.files), manifest_name(placed.set)]
    for name in names:
        if not _OURS.fullmatch(name):
            raise NotAllowed(
                f"{clean(name)} is not the name of a backup file, so it was not removed.",
                code=Refusal.FILE_EXISTS,
            )
    place, folder = placed.place, placed.set.directory
    if not placed.set.files:
        _remove_orphan(world, placed)
        return
    match place.kind:
        case LocationKind.HOST:
            layout = world.layout_of(place.name)
            argv = (*layout.sudo, "rm", "-f", "--", *(f"{folder}/{name}" for name in names))
            done = world.runner(place.name).run(argv, timeout=REMOVING)
            if not done.ok:
                reason = done.reason
                stays = f"The backup {placed.set.stamp} on {place.name} was not removed"
                raise CommandFailed(f"{stays}: {reason}.", said=reason)
            _remove_own_folder(world, placed)
        case LocationKind.HERE:
            _remove_here(Path(folder), names)
        case LocationKind.STORE:
            store = world.backup_locations.store(place.name).open()
            for name in names:
                store.delete(f"{folder}/{name}")


def _remove_orphan(world: StepContext, placed: BackupCopy) -> None:
    """Remove a manifest after checking again that its files are gone. Raises like ``remove_backup_copy``."""
    place, folder, name = placed.place, placed.set.directory, manifest_name(placed.set)
    manifest = placed.manifest
    assert manifest is not None
    files = [file.name for file in manifest.files]
    there = [each for file in files for each in (file, f"{file}{PART}", f"{file}{AGE}")]
    again = NotAllowed(
        f"The backup {placed.set.stamp} has reappeared in {place.label}, so its manifest is kept.",
        "Check that location.",
        code=Refusal.FILE_EXISTS,
    )
    match place.kind:
        case LocationKind.HOST:
            sudo = world.layout_of(place.name).sudo
            paths = (f"{folder}/{each}" for each in (name, *there))
            argv = (*sudo, "sh", "-c", _ORPHAN, "remove-manifest", *paths)
            done = world.runner(place.name).run(argv, timeout=REMOVING)
            if done.status == THERE:
                raise again
            if not done.ok:
                reason = done.reason
                raise CommandFailed(f"Cannot remove {folder}/{name} on {place.name}: {reason}.", said=reason)
            _remove_own_folder(world, placed)
        case LocationKind.HERE:
            _remove_here(Path(folder), [name], unless=there)
        case LocationKind.STORE:
            store = world.backup_locations.store(place.name).open()
            if any(store.stat(f"{folder}/{each}") for each in there):
                raise again
            store.delete(f"{folder}/{name}")


def _remove_own_folder(world: StepContext, placed: BackupCopy) -> None:
    """Remove the directory of a copy that came from another host, unless it still contains files."""
    folder, host = placed.set.directory, placed.place.name
    if Path(folder).name.startswith(f"{placed.set.stamp}-"):
        with suppress(EtcdTuiError):  # the backup itself is gone, which is what matters
            world.runner(host).run((*world.layout_of(host).sudo, "rmdir", "--", folder), timeout=REMOVING)


def _remove_here(folder: Path, names: Sequence[str], unless: Sequence[str] = ()) -> None:
    """Remove the files ``names``, of which the last is the manifest, and the auxiliary files.

    Raises NotAllowed if any file in ``unless_present`` exists.
    """
    with alone_in(folder), faults(f"{folder} cannot be cleaned up"), ExitStack() as held:
        # Lock the partial files too: their transfer may be stalled rather than over.
        for part in folder.glob(f"*{PART}"):
            held.enter_context(Landing(part.with_name(part.name.removesuffix(PART))))
        held.enter_context(manifests.alone_with(folder / names[-1]))
        if any((folder / name).exists() for name in unless):
            raise NotAllowed(
                f"A backup has reappeared in {folder}, so its manifest is kept.",
                "Check that directory.",
                code=Refusal.FILE_EXISTS,
            )
        for name in names:
            (folder / name).unlink(missing_ok=True)
        for pattern in NOTES:
            for path in folder.glob(pattern):
                path.unlink(missing_ok=True)
        sync_folder(folder)
        with suppress(OSError):  # keep the directory if it contains other files
            folder.rmdir()


def _counts(backups: int, manifests: int) -> str:
    words = []
    if backups or not manifests:
        words.append(counted(backups, "old backup"))
    if manifests:
        words.append(counted(manifests, "leftover manifest"))
    return listed(words)


def _kept(backup: Backup, copy: BackupCopy, cluster: RunningCluster) -> Kept:
    manifest = copy.manifest
    return Kept(
        key=copy,
        taken=manifest.taken.timestamp() if manifest else copy.set.taken,
        origin=_origin(copy, cluster),
        proven=copy.proven,
        complete=copy.complete,
        recognised=copy.set.packed is None,
        busy=copy.set.writing,
        dirty=copy.set.dirty,
        # This includes the copy that was rehearsed, which holds the only record of the failure.
        doubted=backup.failed_rehearsal is not None,
        backup=id(backup),
    )
