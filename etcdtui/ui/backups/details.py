"""Details of one backup, as paragraphs."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from etcdtui.model.backups.contents import NUMBERS, Summary, Tally, shortened
from etcdtui.model.backups.locations import HERE, Backup, BackupCopy, LocationKind
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.origin import RunningCluster, identify
from etcdtui.model.backups.verification import (
    UNPROVEN,
    Check,
    all_passed,
    behind,
)
from etcdtui.model.cluster.backup_inventory import download_source, foreign_to, identity_of
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.procedures.backup.inspect import Reverification
from etcdtui.text import age, clean, counted, grouped, listed, size
from etcdtui.ui.backups.symbols import OUTCOME, copy_state, verdict, when
from etcdtui.ui.rendering.document_rows import TITLES, heading, titled
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, fit

if TYPE_CHECKING:
    from etcdtui.procedures.backup.rehearsal import Rehearsed

NAMES = 44  # width of a name in the content lists, in cells


def title(view: ClusterView, backup: Backup) -> Line:
    words, role = verdict(backup, foreign_to(view, backup))
    return (f"Backup {when(backup)}", Role.STRONG), (f"  {words}", role)


def paragraphs(view: ClusterView, backup: Backup) -> list[Paragraph]:
    """Render what is known about a backup without opening its files."""
    out = [*_warnings(view, backup), *_times(view, backup)]
    manifest = backup.manifest
    if manifest is not None:
        out += [*_identity(view, manifest), *_versions(view, manifest)]
    out += [*heading("Copies", counted(len(backup.places), "location"))]
    for copy in backup.copies:
        out += _copy(copy)
    if manifest is not None:
        out += heading(
            "Checks", f"{_clock(manifest.proven.timestamp())} by etcdtui {clean(manifest.etcdtui, 20)}"
        )
        out += checks(manifest.checks)
    return out


def checks(results: Sequence[Check]) -> list[Paragraph]:
    """Render one line for each check, with its details below it."""
    out = []
    for check in results:
        sign, role = OUTCOME[check.outcome]
        name = fit(clean(check.name, TITLES - 3), TITLES - 2)
        out.append(
            Paragraph(((f"{sign} ", role), (name, Role.MUTED), (clean(check.sentence), _tone(role))), TITLES)
        )
        out += [
            Paragraph(((" " * TITLES, Role.PLAIN), (clean(d), Role.MUTED)), TITLES) for d in check.details
        ]
    return out


def again(verification: Reverification, present: ClusterVersion) -> list[Paragraph]:
    """Render the result of verifying the local copy again. ``cluster_version`` is the open cluster's."""
    sign, role = ("✓ ", Role.GOOD) if verification.good else ("✗ ", Role.BAD)
    sentences = [verification.snapshot.verdict]
    if verification.resources:
        sentences.append(verification.resources.verdict)
    else:
        sentences.append("The resources archive is missing, so this is not a backup.")
    out = [Paragraph(((sign, role), (clean(" ".join(sentences), 1000), role)), 2)]
    if not all_passed(verification.against) and verification.against:
        advice = "Do not restore from this copy: it differs from the backup that was verified."
        out.append(Paragraph((("→ ", Role.KEY), (advice, Role.PLAIN)), 2))
    facts = verification.snapshot.facts
    whose = identify(facts, RunningCluster(openshift=present))
    if whose.foreign:
        warning = f"Never restore it to this cluster. {whose.sentence}"
        out.append(Paragraph((("✗ ", Role.BAD), (warning, Role.PLAIN)), 2))
    titled_facts = facts.sentences if facts is not None else ()
    return [
        *out,
        *checks(verification.checks),
        *(titled(f"· {title}", clean(words)) for title, words in titled_facts),
    ]


def rehearsed(found: Rehearsed) -> list[Paragraph]:
    """Render the result of a restore rehearsal."""
    sign, role = OUTCOME[found.outcome]
    words = f"{found.sentence} {age(found.seconds)}. {found.kept}".strip()
    out = [Paragraph(((f"{sign} ", role), (clean(words, 1000), _tone(role))), 2)]
    if found.hint:
        out.append(Paragraph((("→ ", Role.KEY), (clean(found.hint, 1000), Role.PLAIN)), 2))
    return [*out, *checks(found.checks)]


def inside(summary: Summary) -> list[Paragraph]:
    """Render the contents of a backup by kind, by namespace and by prefix."""
    out = [titled(title, words) for title, words in summary.sentences]
    for title, tallies in summary.lists:
        out += _tallies(title, tallies)
    return out


def _tallies(title: str, tallies: Sequence[Tally]) -> Iterator[Paragraph]:
    yield Paragraph(())
    yield Paragraph(((fit(title, NAMES), Role.MUTED), (NUMBERS, Role.MUTED)))
    shown, more = shortened(tallies)
    for tally in shown:
        name = "  " + fit(clean(tally.name) or "–", NAMES - 2)
        yield Paragraph(((name, Role.PLAIN), (tally.numbers, Role.PLAIN)))
    if more is not None:
        yield Paragraph(((f"  {fit(more.name, NAMES - 2)}{more.numbers}", Role.MUTED),))


def _verifying(view: ClusterView, backup: Backup) -> str:
    """Return a hint about the key that verifies the backup, or an empty string if no key does."""
    if any(copy.place == HERE for copy in backup.copies):
        return " Press v to verify it."
    source = download_source(view, backup, from_hosts=not view.read_only)
    return " Press b to download and verify it." if source is not None else ""


def _warnings(view: ClusterView, backup: Backup) -> Iterator[Paragraph]:
    def warn(words: str, role: Role = Role.WARN) -> Paragraph:
        return Paragraph((("✗ " if role is Role.BAD else "▲ ", role), (words, Role.PLAIN)), 2)

    before = False
    if any(copy.set.writing for copy in backup.copies):
        yield warn("This backup is still being written and cannot be used yet.")
    elif not backup.complete:
        yield warn("This backup is incomplete: a restore needs both files in full.", Role.BAD)
    elif not backup.proven:
        yield warn(f"Not verified: only names and sizes were checked.{_verifying(view, backup)}")
    else:
        before = True
    if foreign_to(view, backup):
        yield warn(f"It belongs to another cluster. Never restore it to {clean(view.name, 60)}.", Role.BAD)
    if backup.database_copy:
        yield warn(f"It is a copy of etcd's database file: {UNPROVEN}.")
    elif backup.pre_restore:
        yield warn("It was taken just before a restore, without checking the operators.", Role.PLAIN)
    elif backup.dirty:
        yield warn("The script marked it as possibly dirty: pods were changing while it was taken.")
    if backup.complete and all(copy.place.on_cluster for copy in backup.copies):
        yield warn("It is stored only on the cluster and would be lost with it.")
    elif before and not backup.off_cluster:
        yield warn("No off-cluster copy has been verified.")
    taken = backup.taken
    if taken is not None and view.now - taken > view.max_backup_age:
        yield warn(f"It is older than {age(view.max_backup_age)}, the limit for the latest backup.")
    for copy in backup.copies:
        if copy.trouble:
            yield warn(clean(copy.trouble), Role.BAD)


def _times(view: ClusterView, backup: Backup) -> Iterator[Paragraph]:
    taken, told = backup.taken, backup.manifest
    old = backup.age(view.now)
    ago = f"{age(old)} ago" if old is not None else "in the future according to this machine's clock"
    moment = clean(backup.stamp, 40) if taken is None else f"{_clock(taken)}, {ago}"
    guessed = "" if backup.moment is None or backup.moment.sure else ", judging by its name"
    yield titled("Taken", moment + guessed)
    if told is not None:
        by = " as ".join(dict.fromkeys(clean(word, 60) for word in (told.member, told.host) if word))
        yield titled("Taken on", by or "–")
    yield titled("Size", f"{size(backup.size)}  ({grouped(backup.size)} bytes)")


def _identity(view: ClusterView, manifest: Manifest) -> Iterator[Paragraph]:
    whose = identify(manifest, identity_of(view))
    yield titled("Revision", f"{grouped(manifest.revision)}, {grouped(manifest.live_keys)} live keys")
    if not whose.foreign:  # revisions of different clusters are not comparable
        live = [s.revision for e in view.endpoints if (s := e.status.value) is not None and s.revision]
        gap = behind(manifest.revision, max(live)) if live else "The live revision is not known."
        yield titled("", gap, Role.MUTED)
    yield titled("Identity", clean(whose.sentence, 1000), Role.PLAIN if whose.foreign is False else Role.WARN)
    names = f"named {clean(manifest.cluster, 60)} at the time" if manifest.cluster else ""
    ids = [f"etcd {manifest.cluster_id}" if manifest.cluster_id else "", clean(manifest.openshift_id, 60)]
    yield titled("", ", ".join(word for word in (names, *ids) if word), Role.MUTED)


def _versions(view: ClusterView, manifest: Manifest) -> Iterator[Paragraph]:
    parts = (
        ("OpenShift", manifest.openshift_version),
        ("etcd", manifest.etcd_version),
        ("storage", manifest.storage_version),
    )
    words = [f"{name} {clean(version, 40)}" for name, version in parts if version]
    yield titled("Versions", " · ".join(words) or "not known")
    now = view.openshift.version
    if now and manifest.z_stream and now != manifest.z_stream:
        warning = f"▲ The cluster has {clean(now, 40)} now; a restore needs the same z-stream."
        yield titled("", warning, Role.WARN)
    if manifest.resource_revisions:
        pods = [f"{clean(pod, 60)} {revision}" for pod, revision in manifest.resource_revisions]
        yield titled("Static pods", f"revisions {listed(pods)}")


def _copy(copy: BackupCopy) -> Iterator[Paragraph]:
    words, role = copy_state(copy)
    place = (
        fit(clean(copy.place.label, 100), TITLES)
        if len(copy.place.label) < TITLES
        else f"{clean(copy.place.label, 60)}  "
    )
    yield Paragraph(((place, Role.STRONG), (words, role)), TITLES)
    yield titled("", clean(copy.set.directory, 1000), Role.MUTED)
    for file in copy.set.files:
        mode = f"  mode {file.mode:o}" if copy.place.kind is not LocationKind.STORE else ""
        open_ = "  ▲ readable by others" if mode and file.mode & 0o077 else ""
        yield titled(
            "", f"{clean(copy.stored_name(file), 200)}  {size(file.size)}{mode}{open_}", _open_role(open_)
        )


def _open_role(open_: str) -> Role:
    return Role.WARN if open_ else Role.PLAIN


def _tone(role: Role) -> Role:
    return Role.PLAIN if role is Role.GOOD else role


def _clock(at: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at))
