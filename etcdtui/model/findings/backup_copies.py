"""Rules that check that the backups in all locations are verified, recent, off-cluster and complete."""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache

from etcdtui import text
from etcdtui.model.backups.file_names import manifest_name
from etcdtui.model.backups.listing import is_manifest
from etcdtui.model.backups.locations import Backup, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.cluster.backup_inventory import last_proven, looked_in, owed_anywhere
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.findings.host_backups import none_found, take_one
from etcdtui.model.hints import name_command, pick
from etcdtui.model.identity_key import IdentityKey
from etcdtui.model.write_keys import WriteKey

SENDING = 900.0  # For this long after its verification, a backup may still be uploading.
NAMED = 3  # in one sentence


def verified(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report whether the latest verified backup is missing, too old, only on the cluster, or fine."""
    if not _beside_hosts(view):
        return
    last, off = last_proven(view), last_proven(view, off_cluster=True)
    if off is not None and _age(view, off) <= view.max_backup_age:
        yield Finding(
            Code.BACKUP_GOOD,
            "backup",
            Severity.GOOD,
            f"Last verified backup off the cluster: {text.age(_age(view, off))} old.",
            _where(off),
        )
    elif not _asked(view):
        return  # A location that has not been listed yet may have the missing backup.
    elif last is None:
        yield _none_verified(view, health)
    elif _age(view, last) > view.max_backup_age:
        newer = view.known_backups[0]
        newer_note = f" Not verified: {_where(newer)}" if newer.stamp > last.stamp else ""
        yield Finding(
            Code.BACKUP_OLD,
            "backup",
            Severity.WARNING,
            f"The last verified backup is {text.age(_age(view, last))} old.",
            f"The limit is {text.age(view.max_backup_age)}. {_where(last)}{newer_note}",
            take_one(view, health),
        )
    else:
        if off is None:
            summary = f"The last backup ({text.age(_age(view, last))} old) is on the cluster only."
        else:
            summary = f"The last backup off the cluster is {text.age(_age(view, off))} old."
        yield Finding(
            Code.BACKUP_NOT_OFF_CLUSTER,
            "backup",
            Severity.WARNING,
            summary,
            " ".join(_where(backup) for backup in (last, off) if backup is not None),
            WriteKey.BACKUP.to("take one and copy it off", view.read_only),
        )


def _none_verified(view: ClusterView, health: ClusterHealth) -> Finding:
    unseen = [host.name for host in view.hosts if host.facts.value is None]
    unseen += [seen.place.label for seen in _beside_hosts(view) if not seen.listed]
    aside = f"Could not reach {text.listed(unseen)}." if unseen else ""
    ahead = next((b for b in view.known_backups if b.proven and b.age(view.now) is None), None)
    complete = next((backup for backup in view.known_backups if backup.complete), None)
    if ahead is not None:
        code = Code.BACKUP_AGE_UNKNOWN
        sentence = "The last verified backup is dated in the future; its age is unknown."
        evidence = f"{_where(ahead)} Compare this machine's clock with the hosts' clocks."
    elif complete is None:
        code, sentence, evidence = Code.BACKUP_MISSING, none_found(view), looked_in(view)
    else:
        code = Code.BACKUP_UNVERIFIED
        sentence, evidence = "No backup has been verified.", f"Latest backup: {_where(complete)}"
    evidence = f"{evidence} {aside}".strip()
    return Finding(code, "backup", Severity.WARNING, sentence, evidence, take_one(view, health))


def unlisted(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each store or directory that cannot be listed, with its error message."""
    for seen in _beside_hosts(view):
        problem = seen.sets.problem
        if problem is None:
            continue
        known = seen.sets.age(view.now)
        since = f"The listing shown is {text.age(known)} old." if known is not None else ""
        yield Finding(
            Code.LOCATION_UNLISTED,
            f"place-{text.clean(seen.place.label)}",
            Severity.WARNING,
            f"Backups {_in(seen.place)} cannot be listed.",
            f"{text.clean(problem.message)} {since}".strip(),
            text.clean(problem.hint) or pick("Press r to try again.", "Run the command again."),
            text.clean(seen.place.label),
        )


def missing_uploads(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report verified backups that are missing from a store."""
    lacking: dict[str, list[Backup]] = {}
    for backup, store in owed_anywhere(view):
        lacking.setdefault(store, []).append(backup)
    for store, backups in lacking.items():
        proofs = [b.manifest.proven.timestamp() for b in backups if b.manifest is not None]
        under_way = all(view.now - proof < SENDING for proof in proofs)
        yield Finding(
            Code.UPLOAD_MISSING,
            f"owed-{text.clean(store)}",
            Severity.ADVICE if under_way else Severity.WARNING,
            f"Store “{text.clean(store)}” is missing {text.counted(len(backups), 'verified backup')}.",
            f"{_some([backup.stamp for backup in backups])}. The next backup will also be uploaded there.",
            WriteKey.UPLOAD.to("upload them", view.read_only),
            text.clean(store),
        )


def damaged(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report incomplete copies, mismatched manifests, and backups that were taken during a rollout."""
    if not _beside_hosts(view):
        return
    for seen in view.places:
        halves, odd = _faults(IdentityKey(seen.sets.value or ()))
        label = text.clean(seen.place.label)
        if halves and not seen.place.is_host:
            descriptions = [f"{p.set.stamp} ({_lack(p)})" for p in halves]
            yield Finding(
                Code.BACKUP_INCOMPLETE,
                f"half-{label}",
                Severity.ADVICE,
                f"{text.counted(len(halves), 'incomplete backup')} {_in(seen.place)}.",
                f"{_some(descriptions)}. An interrupted upload or download can be repeated.",
                "Do not restore from it.",
                label,
            )
        if odd:
            mismatches = " ".join(_oddity(p) for p in odd[:NAMED])
            if len(odd) > NAMED:
                mismatches += f" And {len(odd) - NAMED} more."
            yield Finding(
                Code.MANIFEST_MISMATCH,
                f"manifest-{label}",
                Severity.WARNING,
                f"{text.counted(len(odd), 'backup does', 'backups do')} not match "
                f"{'its manifest' if len(odd) == 1 else 'their manifests'} {_in(seen.place)}.",
                mismatches,
                f"Verify it before you restore from it: {name_command('verify STAMP')}",
                label,
            )
    dirty = _dirty(IdentityKey(view.known_backups))
    if dirty:
        yield Finding(
            Code.BACKUP_DIRTY,
            "dirty",
            Severity.ADVICE,
            f"{text.counted(len(dirty), 'backup')} may be inconsistent: taken during a rollout.",
            f"{_some([f'{b.stamp} ({text.listed(b.places)})' for b in dirty])}.",
            "Restore from another backup if you can.",
        )


def _in(place: Location) -> str:
    """Return the location as a phrase that can follow a noun, such as "on this machine"."""
    if place.kind is LocationKind.HERE:
        return "on this machine"
    if place.kind is LocationKind.STORE:
        return f"in “{text.clean(place.label)}”"
    return f"on {text.clean(place.label)}"


@lru_cache(maxsize=32)
def _faults(
    sets: IdentityKey[tuple[BackupCopy, ...]],
) -> tuple[tuple[BackupCopy, ...], tuple[BackupCopy, ...]]:
    """Return the incomplete copies and the copies with a wrong manifest. The result is cached per listing."""
    found = [p for p in sets.value if p.set.files]  # skip orphaned manifests
    halves = tuple(p for p in found if not p.complete and not p.set.writing and not p.set.packed)
    odd = tuple(p for p in found if p.trouble or (p.complete and p.manifest is not None and not p.proven))
    return halves, odd


@lru_cache(maxsize=16)
def _dirty(backups: IdentityKey[tuple[Backup, ...]]) -> tuple[Backup, ...]:
    return tuple(backup for backup in backups.value if backup.dirty and not backup.pre_restore)


def _lack(placed: BackupCopy) -> str:
    found = placed.set
    if placed.encrypted and found.snapshot is not None and found.resources is not None:
        return "half-written"
    return found.completeness.value


def _oddity(placed: BackupCopy) -> str:
    if placed.trouble:
        return placed.trouble
    name = manifest_name(placed.set)
    if not placed.fits:
        return f"{name} lists other file names or sizes than the backup has."
    failed = [c.name for c in placed.manifest.checks if not c.ok] if placed.manifest else []
    return f"{name} reports failed checks: {text.clean(text.listed(failed)) or 'none passed'}."


def _asked(view: ClusterView) -> bool:
    """Return whether every location was listed or has failed, and all manifests on hosts were read."""
    manifests_of = {seen.place.name for seen in view.places if seen.place.is_host}
    for host in view.hosts:
        facts = host.facts.value
        if facts is None and host.facts.problem is None and host.link.problem is None:
            return False
        if facts is not None and host.name not in manifests_of and any(map(is_manifest, facts.backups)):
            return False
    return all(seen.listed or seen.sets.problem for seen in _beside_hosts(view))


def _beside_hosts(view: ClusterView) -> list[LocationView]:
    return [seen for seen in view.places if not seen.place.is_host]


def _age(view: ClusterView, backup: Backup) -> float:
    known = backup.age(view.now)
    return view.now if known is None else known


def _where(backup: Backup) -> str:
    locations = dict.fromkeys(_at(copy.place) for copy in backup.copies)
    return f"{backup.stamp}, {text.listed(list(locations))}."


def _at(place: Location) -> str:
    prefix = {LocationKind.HOST: "on ", LocationKind.HERE: "", LocationKind.STORE: "in "}[place.kind]
    host_note = " (a host of the cluster)" if place.on_host else ""
    return f"{prefix}{text.clean(place.label)}{host_note}"


def _some(words: list[str]) -> str:
    shown = words[:NAMED]
    if len(words) > NAMED:
        shown.append(f"{len(words) - NAMED} more")
    return text.listed(shown)


RULES: tuple[Rule, ...] = (verified, unlisted, missing_uploads, damaged)
