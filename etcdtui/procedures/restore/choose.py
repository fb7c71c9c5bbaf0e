"""Selects the backup and the recovery host for a restore, with the reasons for and against each."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.config.user import state_directory
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.advice.surviving_data import Survivor, best, counts_on, label
from etcdtui.model.backups.locations import HERE, Backup, BackupCopy, LocationKind
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.cluster.backup_inventory import foreign_to, last_proven
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.hints import name_command, name_key, pick
from etcdtui.model.revision_bump import in_revisions
from etcdtui.monitoring.saved_inventory import path_of
from etcdtui.openshift.restore_scripts import HostReport, RestoreScript, recognise, unfit
from etcdtui.procedures.backup.inspect import openshift_of
from etcdtui.procedures.restore.decision import ChosenBackup
from etcdtui.procedures.restore.survey import Survey, node_of
from etcdtui.refusals import Refusal
from etcdtui.text import grouped, listed, size

WAL = 128 << 20  # what a restored member writes in addition to its database
ANSWER = 20.0  # seconds for a host to respond
# Certificates and leases may fail if the clocks of two hosts differ by more than this.
CLOCK = 2.0


def backup_of(view: ClusterView, stamp: str | None) -> Backup:
    """Return the backup with that time stamp.

    Without a stamp, return the newest verified backup that is, or may be, from this cluster. Raises
    NotAllowed.
    """
    if stamp is None:
        newest = last_proven(view) or next((b for b in view.known_backups if _may_be_ours(view, b)), None)
        if newest is None:
            raise NotAllowed(
                f"No verified backup of {view.name} was found.",
                f"List all backups with {name_command('backups')}. Downloading one from its host verifies "
                f"it. For a backup kept elsewhere: {name_command('restore --dry-run --backup FOLDER')}.",
                code=Refusal.NO_BACKUP,
            )
        return newest
    found = [b for b in view.known_backups if b.stamp == stamp]
    if not found:
        raise NotAllowed(
            f"There is no backup called {stamp}.",
            f"Give a time stamp as shown by {name_command('backups')}, or a directory, archive or file on "
            "this machine.",
            code=Refusal.NO_BACKUP,
        )
    proven = [b for b in found if b.proven]
    if len(proven) > 1:
        where = listed([", ".join(b.places) for b in proven])
        raise NotAllowed(
            f"Several different backups are called {stamp}: {where}.",
            "Two hosts took a backup in the same second. Delete the wrong one.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return proven[0] if proven else found[0]


def _may_be_ours(view: ClusterView, backup: Backup) -> bool:
    """Return whether the backup is verified but its cluster is unknown.

    While the cluster is down, such a backup may be the only one available.
    """
    known = backup.proven and not backup.dirty and backup.age(view.now) is not None
    return known and foreign_to(view, backup) is None


def chosen(view: ClusterView, backup: Backup, recovery: str) -> ChosenBackup:
    """Return the files to restore, from the nearest location.

    Raises NotAllowed if the backup must not be restored.
    """
    name = label(backup, view.now)
    if not backup.complete:
        raise NotAllowed(
            f"The {name} is incomplete: one of its two files is missing.",
            "Choose another backup.",
            code=Refusal.BAD_BACKUP,
        )
    told = backup.manifest
    if told is not None and foreign_to(view, backup):
        raise NotAllowed(
            f"The {name} is from another cluster ({_cluster_of(told, view)}). Restoring it would destroy "
            "this one.",
            f"Choose a backup of this cluster.{_installed_again(view)}",
            code=Refusal.OTHER_CLUSTER,
        )
    if not backup.proven or told is None or told.resources is None or not told.good:
        raise NotAllowed(f"The {name} was never verified.", _verifying(backup), code=Refusal.BAD_BACKUP)
    copies = sorted(
        (c for c in backup.copies if c.proven and not c.encrypted and c.place.kind is not LocationKind.STORE),
        key=lambda c: _distance(c, recovery),
    )
    if not copies:
        raise NotAllowed(
            f"The {name} is only in {listed(backup.places)}. A restore needs it on this machine or "
            "on a host.",
            f"Download it: {pick('d, then b, or ', '')}{name_command('fetch', backup.stamp)}.",
            code=Refusal.NO_BACKUP,
        )
    copy = copies[0]
    taken = told.taken.timestamp()
    return ChosenBackup(
        stamp=backup.stamp,
        taken=taken,
        when=time.strftime("%Y-%m-%d %H:%M", time.localtime(taken)),
        revision=told.revision,
        live_keys=told.live_keys,
        version=told.z_stream,
        snapshot=told.snapshot,
        resources=told.resources,
        host=copy.place.name if copy.place.kind is LocationKind.HOST else "",
        directory=copy.set.directory,
        origin=told.host.rpartition("@")[2] or told.member or copy.place.name,
    )


def _verifying(backup: Backup) -> str:
    """Return advice on how to verify the backup, depending on where its files are."""
    if backup.copy_in(HERE) is not None:
        return f"Verify it: {pick('d, then v', name_command('verify', backup.stamp))}."
    if any(copy.place.is_host for copy in backup.copies):
        return f"Download it, which verifies it: {name_key('d, then b', ':backups')}."
    return "Choose another backup."


def as_read(view: ClusterView, backup: Backup, taken: ChosenBackup) -> ChosenBackup:
    """Return ``chosen_backup`` with the release that is stored in its local snapshot.

    The snapshot is read only if the manifest's release did not come from it: older versions of etcdtui
    recorded the release of the cluster they were watching. Raises NotAllowed.
    """
    if taken.host or backup.manifest is None or backup.manifest.read_openshift:
        return taken
    try:
        found = openshift_of(Path(taken.directory) / taken.snapshot.name)
    except EtcdTuiError:
        return taken  # the restore verifies it before it stops anything
    if found.other_than(view.openshift):
        raise NotAllowed(
            f"The {label(backup, view.now)} is from another cluster ({found}; {view.name} has the ID "
            f"{view.openshift.cluster_id}). Restoring it would destroy this one.",
            "Choose a backup of this cluster. This backup's manifest is wrong: "
            f"{name_command('verify', backup.stamp)} corrects it.",
            code=Refusal.OTHER_CLUSTER,
        )
    return replace(taken, version=found.version or taken.version)


def _cluster_of(told: Manifest, view: ClusterView) -> str:
    """Describe what distinguishes the backup's cluster from this one."""
    then, now = told.openshift, view.openshift
    if then.other_than(now):
        return f"{then}; {view.name} has the ID {now.cluster_id}"
    return listed([told.cluster, f"members {listed([m.label for m in told.members])}"])


def _installed_again(view: ClusterView) -> str:
    """Return advice for when the cluster ID is only remembered from an earlier session.

    The cluster may have been reinstalled under the same name since then.
    """
    if not view.openshift_remembered:
        return ""
    path = path_of(state_directory(), view.name)
    return f" If {view.name} was reinstalled since etcdtui last saw it, remove {path} and plan again."


def _distance(copy: BackupCopy, recovery: str) -> int:
    """Rank a copy: on this machine first, then on the recovery host, then anywhere else."""
    if copy.place.kind is LocationKind.HERE:
        return 0
    return 1 if copy.place.name == recovery else 2


@dataclass(frozen=True, slots=True)
class Candidate:
    """A host that can run the restore."""

    host: HostView
    report: HostReport
    script: RestoreScript
    survivor: Survivor | None


def sizes_of(backup: Backup) -> tuple[int, int]:
    """Return the verified sizes of the snapshot and the resources archive, in bytes."""
    told = backup.manifest
    resources = told.resources if told else None
    return (told.snapshot.size if told else 0), (resources.size if resources else 0)


def near(backup: Backup) -> frozenset[str]:
    """Return the names of the hosts that have a verified copy of the backup."""
    return frozenset(c.place.name for c in backup.copies if c.proven and c.place.kind is LocationKind.HOST)


@dataclass(frozen=True, slots=True)
class Hosts:
    """Which hosts can run the restore.

    ``suitable`` lists those that can, best first. ``unsuitable`` maps each of the others to the reason,
    without a full stop.
    """

    good: tuple[Candidate, ...]
    bad: Mapping[str, str]

    @property
    def newest(self) -> Survivor | None:
        """The newest data on any suitable host."""
        return best(c.survivor for c in self.good if c.survivor)


def candidates(looked: Survey, backup: Backup, hosts: Iterable[HostView]) -> Hosts:
    """Determine which of these hosts can restore ``backup``."""
    good: list[Candidate] = []
    bad: dict[str, str] = {}
    for host in hosts:
        found = assess(looked, host, sizes_of(backup))
        if isinstance(found, Candidate):
            good.append(found)
        else:
            bad[host.name] = found
    newest = Hosts(tuple(good), bad).newest
    there = near(backup)

    def rank(candidate: Candidate) -> tuple[bool, int, int, int, str]:
        survivor, facts = candidate.survivor, candidate.host.facts.value
        return (
            facts is not None and facts.arbiter,
            0 if survivor is not None and survivor.running else 1,
            0 if newest is not None and survivor is newest else 1,
            0 if candidate.host.name in there else 1,
            candidate.host.name,
        )

    return Hosts(tuple(sorted(good, key=rank)), bad)


def hosts_called(view: ClusterView, wanted: str | None) -> list[HostView]:
    """Return the host with this name, or all hosts if no name is given.

    Raises NotAllowed for an unknown name.
    """
    hosts = [h for h in view.hosts if wanted is None or wanted in (h.name, h.node)]
    if not hosts:
        known = listed([h.name for h in view.hosts]) or "none"
        raise NotAllowed(
            f"{wanted} is not a host of {view.name}. Known hosts: {known}.",
            "Choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    return hosts


def recovery_host(looked: Survey, backup: Backup, wanted: str | None) -> tuple[Candidate, tuple[str, ...]]:
    """Return the recovery host and the reasons for choosing it. Raises NotAllowed."""
    view = looked.view
    found = candidates(looked, backup, hosts_called(view, wanted))
    said = [f"{name}: {words}" for name, words in found.bad.items()]
    if not found.good:
        raise NotAllowed(
            f"No host can run the restore now. {'; '.join(said)}.",
            "Fix one of these, then plan again.",
            code=Refusal.NO_HOST,
        )
    first = found.good[0]
    passed = " · ".join(checks(first, found.newest, near(backup)))
    script = f"Its cluster-restore.sh is from OpenShift {first.script.does.way}."
    return first, (f"{first.host.name}: {passed}", script, *(f"Not possible on {line}." for line in said))


def assess(looked: Survey, host: HostView, sizes: tuple[int, int]) -> Candidate | str:
    """Return the host as a candidate, or the reason why it is unsuitable, without a full stop."""
    report = looked.reports.get(host.name, "it was not queried")
    if isinstance(report, str):
        return f"it cannot be checked: {report.rstrip('.')}"
    try:
        script = fit(looked.view, host, report, sizes)
    except NotAllowed as exc:
        return exc.message.rstrip(".")
    survivor = next((s for s in looked.survivors if s.host == host.name), None)
    return Candidate(host, report, script, survivor)


def fit(view: ClusterView, host: HostView, report: HostReport, sizes: tuple[int, int]) -> RestoreScript:
    """Return the host's restore script. Raises NotAllowed if the host cannot run the restore."""
    script = recognise(host.name, report.script, report.tools)
    said = [*unfit(report, node_of(view, host)), *_space(report, sizes)]
    offset = _clock_off(view, host)
    if offset is not None:
        said.append(f"its clock is {abs(offset):.0f} s {'ahead' if offset > 0 else 'behind'}")
    if said:
        raise NotAllowed(f"{listed(said)}.", code=Refusal.NO_HOST)
    return script


def _clock_off(view: ClusterView, host: HostView) -> float | None:
    """Return how many seconds the host's clock is wrong by, or None if it is correct.

    If most other hosts agree with it, or none reports its time, it counts as correct: the wrong clock may be
    this machine's, which a restore does not depend on.
    """
    facts = host.facts.value
    if facts is None:
        return None
    offset = facts.clock_offset
    if offset is None or facts.shows_time(0.0, 0.0, CLOCK):
        return None
    told = (h.facts.value for h in view.hosts if h.name != host.name)
    others = [one for one in told if one and one.clock_offset is not None]
    beside = sum(one.shows_time(offset, facts.clock_error, CLOCK) for one in others)
    return offset if 2 * beside < len(others) else None


def needs(report: HostReport, sizes: tuple[int, int]) -> Mapping[str, int]:
    """Return the bytes needed at each location.

    "data" holds the restored member. "parent" holds the copy of the current data, the script's snapshot, and
    any data moved from another disk. "folder" holds the backup's two files.
    """
    snapshot, resources = sizes
    data = report.data_size or 0

    def comes(what: str, bytes_: int) -> int:
        """Return the space that a move needs, which is none within one disk."""
        on, to = (report.disks.get(one, (0, ""))[1] for one in (what, "parent"))
        return bytes_ if on != to else 0

    # When restoring a snapshot, the script also moves the present data away.
    moved = comes("data", report.others_size + (data if snapshot else 0))
    kept = comes("kept", report.kept_size) if report.kept_size else 0
    return {
        "data": snapshot + WAL,
        "parent": data + snapshot + moved + kept,
        "folder": snapshot + resources,
    }


def _space(report: HostReport, sizes: tuple[int, int]) -> list[str]:
    wanted: dict[str, int] = defaultdict(int)
    free: dict[str, int] = {}
    for what, bytes_ in needs(report, sizes).items():
        if what not in report.disks:
            return ["its free disk space is unknown"]
        left, device = report.disks[what]
        wanted[device] += bytes_
        free[device] = left
    return [
        f"its {device or 'disk'} has {size(free[device])} free but needs {size(wanted[device])}"
        for device in wanted
        if free[device] < wanted[device]
    ]


def checks(first: Candidate, newest: Survivor | None, near: frozenset[str]) -> tuple[str, ...]:
    """List the checks that a suitable host passed, and its advantages, in a few words each."""
    survivor = first.survivor
    found = ["SSH ok", "restore script ok", "certificates ok", "disk ok"]
    if survivor is not None and survivor.running:
        found.append("etcd responds")
    if survivor is not None and survivor is newest:
        found.append("newest data")
    if first.host.name in near:
        found.append("has the backup")
    return tuple(found)


def what_is_lost(backup: Backup, looked: Survey) -> tuple[str, int]:
    """Return a description of what the restore would lose, and the highest revision ever seen.

    Revisions that only an unavailable member had are counted separately from those in the newest data.
    """
    view = looked.view
    when = time.strftime("%Y-%m-%d %H:%M", time.localtime(backup.taken or 0.0))
    since = f"everything written since {when}" if backup.taken else "everything written later"
    newest = best(looked.survivors)
    statuses = [e.status.value.revision for e in view.endpoints if e.status.value]
    has = newest.position.revision if newest and newest.position else 0
    seen = max([*statuses, has])
    if backup.revision is None or seen <= backup.revision or not counts_on(backup, newest):
        return since, seen
    if newest is None or not backup.revision < has < seen:
        return f"{in_revisions(seen - backup.revision)}: {since}", seen
    told = f"{in_revisions(has - backup.revision)} that {newest.name} has"
    return f"{told}, and {grouped(seen - has)} more seen earlier: {since}", seen
