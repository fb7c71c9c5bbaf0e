"""The options for a restore: every backup and host, with its advantages or the reason against it. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.restore import Advice, advise
from etcdtui.model.advice.risks import Acceptance
from etcdtui.model.advice.surviving_data import Gap, Survivor
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.restore import choose
from etcdtui.procedures.restore.acceptance import to_accept
from etcdtui.procedures.restore.survey import Survey


@dataclass(frozen=True, slots=True)
class BackupOffer:
    """A backup that the user can choose.

    ``refusal`` is the reason against it, ``risks`` are the risks to accept, and ``gap`` is how far it is
    behind the newest known data.
    """

    backup: Backup
    gap: Gap
    refusal: NotAllowed | None = None
    accept: tuple[Acceptance, ...] = ()
    proposed: bool = False


@dataclass(frozen=True, slots=True)
class HostOffer:
    """A possible recovery host.

    ``refusal`` is empty if it is suitable. ``checks`` lists the checks that it passed and its advantages.
    """

    name: str
    survivor: Survivor | None = None
    refusal: str = ""
    checks: tuple[str, ...] = ()
    proposed: bool = False


@dataclass(frozen=True, slots=True)
class Offer:
    """All options, and the facts behind them.

    ``unfinished_message`` describes an earlier restore that has not finished.
    """

    looked: Survey
    advice: Advice
    backups: Sequence[BackupOffer]
    begun: str = ""

    @property
    def proposed(self) -> BackupOffer | None:
        return next((one for one in self.backups if one.proposed), None)


def offer(looked: Survey, begun: str = "") -> Offer:
    """Return the options that a survey allows, with the backups sorted newest first."""
    view = looked.view
    advice = advise(view, looked.survivors, view.known_backups, looked.quorum_hosts)
    try:
        best = choose.backup_of(view, None)
    except NotAllowed:
        best = None
    backups = [
        _backup(looked, backup, gap, backup == best)
        for backup, gap in zip(view.known_backups, advice.gaps, strict=True)
    ]
    return Offer(looked, advice, backups, begun)


def _backup(looked: Survey, backup: Backup, gap: Gap, best: bool) -> BackupOffer:
    try:
        taken = choose.chosen(looked.view, backup, "")
        choose.backup_of(looked.view, backup.stamp)  # refuses an ambiguous stamp
    except NotAllowed as refusal:
        return BackupOffer(backup, gap, refusal)
    return BackupOffer(backup, gap, None, to_accept(looked.view, backup, taken, looked.survivors), best)


def hosts(looked: Survey, backup: Backup) -> tuple[HostOffer, ...]:
    """Return an option for every known host, the proposed one first."""
    candidates = choose.candidates(looked, backup, looked.view.hosts)
    good = [
        HostOffer(
            candidate.host.name,
            candidate.survivor,
            checks=choose.checks(candidate, candidates.newest, choose.near(backup)),
            proposed=number == 0,
        )
        for number, candidate in enumerate(candidates.good)
    ]
    survivors = {survivor.host: survivor for survivor in looked.survivors}
    bad = [
        HostOffer(name, survivors.get(name), refusal=f"{words[:1].upper()}{words[1:]}.")
        for name, words in candidates.bad.items()
    ]
    return (*good, *bad)
