"""Check the last verified backup and the last rehearsed backup. This module does no I/O."""

from __future__ import annotations

from etcdtui.model.backups.locations import HERE, Backup, LocationKind
from etcdtui.model.backups.verification import RESTORED
from etcdtui.model.cluster.backup_inventory import foreign_to, last_proven
from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.backup_copies import verified
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.doctor.results import Code, Result, Topic
from etcdtui.text import age

REHEARSED = 31 * 86400.0  # of the last backup that was rehearsed
_BACKUP = (("etcdtui", "backup"),)


def find_verdict(view: ClusterView) -> Finding | None:
    """Return the finding about the last verified backup, or None while locations are still being listed."""
    return next(verified(view, judge(view)), None)


def judge_backups(view: ClusterView) -> list[Result]:
    finding, last = find_verdict(view), last_proven(view)
    blocked = () if last else (Topic.REHEARSAL,)
    # Until a host has been read, it is also unknown which cluster a backup belongs to.
    unread = not any(host.facts.value for host in view.hosts)
    unlisted = unread or any(not seen.listed for seen in view.places if not seen.place.is_host)
    if finding is not None and finding.severity is Severity.GOOD:
        result = Result(Topic.BACKUP, Code.OK, finding.sentence)
    elif finding is None or unlisted:
        sentence = "No recent backup found, but some locations were not listed."
        result = Result(Topic.BACKUP, Code.NO_ANSWER, sentence, blocked=blocked)
    else:
        code = Code(finding.code.value)
        result = Result(Topic.BACKUP, code, finding.sentence, "Take one:", _BACKUP, blocked=blocked)
    return [result, _judge_rehearsal(view, last)] if last else [result]


def _judge_rehearsal(view: ClusterView, last: Backup) -> Result:
    ours = (backup for backup in view.known_backups if foreign_to(view, backup) is False)
    tried = next((backup for backup in ours if backup.failed_rehearsal or _was_restored(backup)), None)
    here = last.copy_in(HERE)
    stored = any(copy.proven and copy.place.kind is LocationKind.STORE for copy in last.copies)
    # `etcdtui fetch` only downloads from stores, so a backup that is only on a host has to be taken again.
    bring = (("etcdtui", "fetch", last.stamp),) if stored else _BACKUP
    preparation = () if here is not None and here.proven else bring
    rehearse = (*preparation, ("etcdtui", "rehearse", "last"))
    if tried is None:
        sentence = "None of the existing backups has been rehearsed."
        return Result(Topic.REHEARSAL, Code.REHEARSAL_MISSING, sentence, "Rehearse one:", rehearse)
    if failed := tried.failed_rehearsal:
        sentence = f"Backup {tried.stamp} failed its rehearsal."
        again = (*_BACKUP, rehearse[-1])
        cure = "Take another, and rehearse it:"
        return Result(Topic.REHEARSAL, Code.REHEARSAL_FAILED, sentence, cure, again, (failed.sentence,))
    old = tried.age(view.now)
    age_text = "of unknown age" if old is None else f"{age(old)} old"
    sentence = f"Last rehearsed backup: {age_text}."
    # If the last backup is itself that old, the backup check already reports it.
    if tried.stamp != last.stamp and (old is None or old > REHEARSED):
        return Result(Topic.REHEARSAL, Code.REHEARSAL_OLD, sentence, "Rehearse a newer one:", rehearse)
    return Result(Topic.REHEARSAL, Code.OK, sentence)


def _was_restored(backup: Backup) -> bool:
    checks = (check for copy in backup.copies if copy.manifest for check in copy.manifest.checks)
    return any(check.name == RESTORED and check.ok for check in checks)
