"""Choice of the backup and of the recovery host, with reasons and refusals."""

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

WAL = 128 << 20  # bytes that a restored member writes in addition to its database
ANSWER = 20.0  # seconds for a host to answer
CLOCK = 2.0  # seconds between the clocks of two hosts above which certificates and leases may fail


def backup_of(view: ClusterView, stamp: str | None) -> Backup:
    """The backup with that stamp; without one the newest verified backup that is, or may be,
    of this cluster. Raises NotAllowed."""
    if stamp is None:
        newest = last_proven(view) or next((b for b in view.known_backups if _may_be_ours(view, b)), None)
        if newest is None:
            raise NotAllowed(
                f"No verified backup of {view.name} was found.",
                f"List all with {name_command('backups')}; copying one from its host verifies it. For one "
                f"that is kept elsewhere: {name_command('restore --dry-run --backup FOLDER')}.",
                code=Refusal.NO_BACKUP,
            )
        return newest
    found = [b for b in view.known_backups if b.stamp == stamp]
    if not found:
        raise NotAllowed(
            f"No backup is called {stamp}.",
            f"Name a time stamp as {name_command('backups')} shows it, or a folder, archive or file on "
            "this machine.",
            code=Refusal.NO_BACKUP,
        )
    proven = [b for b in found if b.proven]
    if len(proven) > 1:
        where = listed([", ".join(b.places) for b in proven])
        raise NotAllowed(
            f"Several different backups are called {stamp}: {where}.",
            "Two hosts took one in the same second: delete the wrong one.",
            code=Refusal.SEVERAL_BACKUPS,
        )
    return proven[0] if proven else found[0]


def _may_be_ours(view: ClusterView, backup: Backup) -> bool:
    """Whether a backup is verified but its cluster unknown: with the cluster down there may be no other."""
    known = backup.proven and not backup.dirty and backup.age(view.now) is not None
    return known and foreign_to(view, backup) is None


def chosen(view: ClusterView, backup: Backup, recovery: str) -> ChosenBackup:
    """The files to restore, from the nearest location. Raises NotAllowed
    if the backup must not be restored."""
    name = label(backup, view.now)
    if not backup.complete:
        raise NotAllowed(
            f"The {name} is incomplete: one of its two files is missing.",
            "Take another one.",
            code=Refusal.BAD_BACKUP,
        )
    told = backup.manifest
    if told is not None and foreign_to(view, backup):
        raise NotAllowed(
            f"The {name} is of another cluster ({_cluster_of(told, view)}): restored here it would destroy "
            "this one.",
            f"Take one of this cluster.{_installed_again(view)}",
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
            f"The {name} is only in {listed(backup.places)}: a restore needs it here or on a host.",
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
    """How an unverified backup is verified, by where its files are."""
    if backup.copy_in(HERE) is not None:
        return f"Verify it: {pick('d, then v', name_command('verify', backup.stamp))}."
    if any(copy.place.is_host for copy in backup.copies):
        return f"Download it, which verifies it: {name_key('d, then b', ':backups')}."
    return "Take another one."


def as_read(view: ClusterView, backup: Backup, taken: ChosenBackup) -> ChosenBackup:
    """``taken`` with the release stored in the local snapshot, if only the manifest is known so far: older
    versions of etcdtui wrote the release of the observed cluster there. Raises NotAllowed."""
    if taken.host or backup.manifest is None or backup.manifest.read_openshift:
        return taken
    try:
        found = openshift_of(Path(taken.directory) / taken.snapshot.name)
    except EtcdTuiError:
        return taken  # the restore verifies it before it stops anything
    if found.other_than(view.openshift):
        raise NotAllowed(
            f"The {label(backup, view.now)} is of another cluster ({found}; {view.name} has the ID "
            f"{view.openshift.cluster_id}): restored here it would destroy this one.",
            f"Take one of this cluster. Its manifest is wrong: "
            f"{name_command('verify', backup.stamp)} corrects it.",
            code=Refusal.OTHER_CLUSTER,
        )
    return replace(taken, version=found.version or taken.version)


def _cluster_of(told: Manifest, view: ClusterView) -> str:
    """What distinguishes the backup's cluster from this one."""
    then, now = told.openshift, view.openshift
    if then.other_than(now):
        return f"{then}; {view.name} has the ID {now.cluster_id}"
    return listed([told.cluster, f"members {listed([m.label for m in told.members])}"])


def _installed_again(view: ClusterView) -> str:
    """Advice if the cluster ID is only remembered: the cluster may have been reinstalled under its name."""
    if not view.openshift_remembered:
        return ""
    path = path_of(state_directory(), view.name)
    return f" If {view.name} was installed again since etcdtui last saw it, remove {path} and plan again."


def _distance(copy: BackupCopy, recovery: str) -> int:
    """Rank of a copy: on this machine, on the recovery host, elsewhere."""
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
    """Sizes of snapshot and resources in bytes, as verified."""
    told = backup.manifest
    resources = told.resources if told else None
    return (told.snapshot.size if told else 0), (resources.size if resources else 0)


def near(backup: Backup) -> frozenset[str]:
    """Hosts with a verified copy."""
    return frozenset(c.place.name for c in backup.copies if c.proven and c.place.kind is LocationKind.HOST)


@dataclass(frozen=True, slots=True)
class Hosts:
    """The examined hosts: ``good`` can run the restore, best first; ``bad`` maps the others
    to the reason, without a final dot."""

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
    newest, there = Hosts(tuple(good), bad).newest, near(backup)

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
    """The host with this name, or all without one. Raises NotAllowed for an unknown name."""
    hosts = [h for h in view.hosts if wanted is None or wanted in (h.name, h.node)]
    if not hosts:
        known = listed([h.name for h in view.hosts]) or "none"
        raise NotAllowed(
            f"{wanted} is no host of {view.name}: known are {known}.",
            "Name one of them.",
            code=Refusal.BAD_REQUEST,
        )
    return hosts


def recovery_host(looked: Survey, backup: Backup, wanted: str | None) -> tuple[Candidate, tuple[str, ...]]:
    """The recovery host, and the reasons for it. Raises NotAllowed."""
    view = looked.view
    found = candidates(looked, backup, hosts_called(view, wanted))
    said = [f"{name}: {words}" for name, words in found.bad.items()]
    if not found.good:
        raise NotAllowed(
            f"No restore can be run now. {'; '.join(said)}.",
            "Fix one of these, then plan again.",
            code=Refusal.NO_HOST,
        )
    first = found.good[0]
    passed = " · ".join(checks(first, found.newest, near(backup)))
    script = f"Its cluster-restore.sh is that of OpenShift {first.script.does.way}."
    return first, (f"{first.host.name}: {passed}", script, *(f"Not possible on {line}." for line in said))


def assess(looked: Survey, host: HostView, sizes: tuple[int, int]) -> Candidate | str:
    """A suitable host, or the reason against it, without a final dot."""
    report = looked.reports.get(host.name, "it was not asked")
    if isinstance(report, str):
        return f"it cannot be checked: {report.rstrip('.')}"
    try:
        script = fit(looked.view, host, report, sizes)
    except NotAllowed as exc:
        return exc.message.rstrip(".")
    survivor = next((s for s in looked.survivors if s.host == host.name), None)
    return Candidate(host, report, script, survivor)


def fit(view: ClusterView, host: HostView, report: HostReport, sizes: tuple[int, int]) -> RestoreScript:
    """The restore script of a suitable host. Raises NotAllowed."""
    script = recognise(host.name, report.script, report.tools)
    said = [*unfit(report, node_of(view, host)), *_space(report, sizes)]
    offset = _clock_off(view, host)
    if offset is not None:
        said.append(f"its clock is {abs(offset):.0f} s {'ahead' if offset > 0 else 'behind'}")
    if said:
        raise NotAllowed(f"{listed(said)}.", code=Refusal.NO_HOST)
    return script


def _clock_off(view: ClusterView, host: HostView) -> float | None:
    """Seconds by which its clock is wrong; None if it is right. Where most other hosts agree with it, or none
    tells, the clock of this machine may be the wrong one, on which a restore does not depend."""
    facts = host.facts.value
    if facts is None or (offset := facts.clock_offset) is None or facts.shows_time(0.0, 0.0, CLOCK):
        return None
    told = (h.facts.value for h in view.hosts if h.name != host.name)
    others = [one for one in told if one and one.clock_offset is not None]
    beside = sum(one.shows_time(offset, facts.clock_error, CLOCK) for one in others)
    return offset if 2 * beside < len(others) else None


def needs(report: HostReport, sizes: tuple[int, int]) -> Mapping[str, int]:
    """Bytes needed at each place: data (the restored member), parent (the copy of the present data, the
    script's snapshot, and data moved from another disk), folder (the backup's two files)."""
    snapshot, resources = sizes
    data = report.data_size or 0

    def comes(what: str, bytes_: int) -> int:
        """Bytes that a move needs: none within one disk."""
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
            return ["how much room its disks have is not known"]
        left, device = report.disks[what]
        wanted[device] += bytes_
        free[device] = left
    return [
        f"{size(free[device])} are free on its {device or 'disk'}, {size(wanted[device])} are needed"
        for device in wanted
        if free[device] < wanted[device]
    ]


def checks(first: Candidate, newest: Survivor | None, near: frozenset[str]) -> tuple[str, ...]:
    """Passed checks and advantages of a suitable host, one or two words each."""
    survivor = first.survivor
    found = ["SSH ok", "restore script ok", "certificates ok", "disk ok"]
    if survivor is not None and survivor.running:
        found.append("etcd answers")
    if survivor is not None and survivor is newest:
        found.append("newest data")
    if first.host.name in near:
        found.append("has the backup")
    return tuple(found)


def what_is_lost(backup: Backup, looked: Survey) -> tuple[str, int]:
    """What the restore would lose, and the highest revision ever seen. Revisions that only an unavailable
    member had are counted separately from those in the newest data."""
    view = looked.view
    when = time.strftime("%Y-%m-%d %H:%M", time.localtime(backup.taken or 0.0))
    since = f"everything written since {when}" if backup.taken else "what came later"
    newest = best(looked.survivors)
    statuses = [e.status.value.revision for e in view.endpoints if e.status.value]
    has = newest.position.revision if newest and newest.position else 0
    seen = max([*statuses, has])
    if backup.revision is None or seen <= backup.revision or not counts_on(backup, newest):
        return since, seen
    if newest is None or not backup.revision < has < seen:
        return f"{in_revisions(seen - backup.revision)}: {since}", seen
    told = f"{in_revisions(has - backup.revision)} that {newest.name} has"
    return f"{told}, and {grouped(seen - has)} more seen before: {since}", seen
