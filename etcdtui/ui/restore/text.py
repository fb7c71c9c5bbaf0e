"""Texts of a restore's pages: survey progress, advice, backups, hosts."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from etcdtui.errors import EtcdTuiError
from etcdtui.model.advice.restore import Alternative, AlternativeKind, Need
from etcdtui.model.advice.surviving_data import Survivor
from etcdtui.model.revision_bump import skipped
from etcdtui.procedures.restore.options import BackupOffer, HostOffer, Offer
from etcdtui.procedures.restore.survey_data import SurveyProgress
from etcdtui.procedures.restore.text import TextLine
from etcdtui.text import age, clean, counted, grouped, listed
from etcdtui.ui.backups.symbols import verdict, when
from etcdtui.ui.rendering.document_rows import TITLES, failure, heading
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, fit, muted, plain, wrap

MOST = 4  # the second page lists all of them
LOSS = 34  # cells
KEYS = {
    AlternativeKind.RECOVER: "c",
    AlternativeKind.REPLACE: "X",
    AlternativeKind.START: "s",
    AlternativeKind.QUORUM: "Q",
}
PLACES = "backups"
ANSWERS = {
    Need.NO: ("● ", Role.GOOD),
    Need.YES: ("▲ ", Role.BAD),
    Need.ONLY_IF: ("▲ ", Role.WARN),
    Need.UNKNOWN: ("? ", Role.WARN),
}


def trail(number: int, question: str, since: float | None) -> Line:
    """Render the title with the page number and the survey's age in seconds, which is None while it runs."""
    spans: list[Span] = [
        ("Restore · ", Role.STRONG),
        (question, Role.STRONG),
        (f"  {number} of 3", Role.MUTED),
    ]
    if since is not None:
        age_text = "just now" if since < 5 else f"{age(since)} ago"
        spans.append((f" · {age_text}", Role.MUTED))
    return tuple(spans)


def trouble(error: EtcdTuiError, width: int) -> list[Line]:
    """Render an error and its next step, wrapped to this width."""
    return [part for p in failure(error.message, error.hint) for part in wrap(p.line, width, p.indent)]


# -- the first page


def looking(hosts: Iterable[str], seen: Mapping[str, SurveyProgress], seconds: float) -> list[Paragraph]:
    """Render the progress of the survey, with one row for each host."""
    out = [
        Paragraph(plain(f"Checking every host and every backup location: {age(seconds)}, 1 min at most.")),
        Paragraph(muted("This changes nothing. Press Esc to go back.")),
        Paragraph(()),
    ]
    out.append(_seen(PLACES, seen.get("")))
    out += [_seen(clean(host, 100), seen.get(host)) for host in hosts]
    return out


def _seen(name: str, seen: SurveyProgress | None) -> Paragraph:
    if seen is None:
        sign, role, said = "○ ", Role.MUTED, "waiting"
    else:
        sign, role = "◌ ", Role.ADVICE
        if seen.trouble:
            sign, role = "✗ ", Role.WARN
        elif seen.over:
            sign, role = "✓ ", Role.GOOD
        said = clean(seen.sentence, 600).removeprefix(f"{name} ")  # the name is already in front
    words = fit(name, TITLES - 2) if len(name) < TITLES - 2 else f"{name}  "
    return Paragraph(((sign, role), (words, Role.STRONG), (said, Role.PLAIN)), TITLES)


def advice(offer: Offer, *, details: bool) -> list[Paragraph]:
    """Render whether a restore is needed, the alternatives, the facts, and the loss for each backup.

    ``details`` adds the state of every member's data.
    """
    told = offer.advice
    out = _begun(offer.begun) if offer.begun else []
    out.append(Paragraph((ANSWERS[told.need], (clean(told.answer, 1000), Role.STRONG)), 2))
    for way in told.ways:
        out += [Paragraph(()), *_way(way)]
    out.append(Paragraph(()))
    out += [
        Paragraph(((f"{label:<6}", Role.MUTED), (clean(fact, 1000), Role.PLAIN)), 6)
        for label, fact in told.facts
    ]
    out += _backups(offer, len(offer.backups) if details else MOST)
    if details:
        out += heading("Member data, newest first")
        out += [
            Paragraph((_sign(one), (clean(said, 1000), Role.PLAIN)), 2)
            for one, said in zip(told.ranked, told.survivors, strict=True)
        ]
    return out


def _begun(sentence: str) -> list[Paragraph]:
    words = f"{clean(sentence, 400)} Use :resume to continue it, or :undo to revert it."
    return [Paragraph((("▲ ", Role.BAD), (words, Role.BAD)), 2), Paragraph(())]


def _way(way: Alternative) -> list[Paragraph]:
    key = KEYS.get(way.kind, "→") if way.kind is not None else "→"
    out = [Paragraph(((f"{key} ", Role.KEY), (clean(way.title, 400), Role.STRONG)), 2)]
    if way.reason:
        out.append(Paragraph((("  ", Role.PLAIN), (clean(way.reason, 1000), Role.PLAIN)), 2))
    return out


def _backups(offer: Offer, most: int) -> list[Paragraph]:
    """Render the backups with what restoring each would lose, restorable ones first."""
    if not offer.backups:
        return [Paragraph(()), Paragraph(plain("No backup was found."))]
    title = "Restore a backup" if offer.advice.recommends_restore else "Restore a backup anyway"
    out = [Paragraph(()), Paragraph(((fit(f"⏎ {title}", LOSS), Role.STRONG), ("you lose", Role.MUTED)))]
    ordered = sorted(offer.backups, key=lambda one: one.refusal is not None)
    for one in ordered[:most]:
        role = Role.MUTED if one.refusal else Role.PLAIN
        loss = use_of(one)[0] if one.refusal else one.gap.loss
        out.append(Paragraph(((fit(f"  {when(one.backup)}", LOSS), role), (clean(loss), role)), LOSS))
    more = len(ordered) - most
    return [*out, Paragraph(muted(f"  {counted(more, 'more backup')}"))] if more > 0 else out


def _sign(survivor: Survivor) -> Span:
    if survivor.running:
        return "● ", Role.GOOD
    return ("○ ", Role.ADVICE) if survivor.usable else ("✗ ", Role.WARN)


# -- the second page


def use_of(one: BackupOffer) -> Span:
    """Return a label that says whether the backup can be restored."""
    if one.refusal is not None:
        words, role = verdict(one.backup, not one.gap.comparable)
        return ("✗ not usable", Role.WARN) if role is Role.GOOD else (words, role)
    if one.proposed:
        return "✓ proposed", Role.GOOD
    return ("▲ needs confirmation", Role.WARN) if one.accept else ("✓ verified", Role.GOOD)


def behind(one: BackupOffer) -> Span:
    """Return how far the backup is behind the newest data, in revisions or time."""
    gap = one.gap
    if not gap.comparable:
        return "–", Role.MUTED
    if gap.revisions is not None and gap.revisions <= 0:
        return "nothing", Role.GOOD
    if gap.revisions is not None and not skipped(gap.revisions):
        return f"{grouped(gap.revisions)} revisions", Role.PLAIN
    backup_age = gap.describe_age()
    return (backup_age, Role.PLAIN) if backup_age else ("?", Role.MUTED)


def about_backup(one: BackupOffer, width: int) -> list[Line]:
    """Render why the backup cannot be restored, or else the data loss and the phrases to type."""
    if one.refusal is not None:
        return trouble(one.refusal, width)
    said = clean(one.gap.sentence, 600)
    lines = wrap((("✓ " if one.proposed else "· ", Role.GOOD), (said, Role.PLAIN)), width, 2)
    if one.accept:
        asked = listed([f"“{ack.phrase}”" for ack in one.accept])
        lines += wrap((("▲ ", Role.WARN), (f"You will confirm: {clean(asked, 600)}", Role.PLAIN)), width, 2)
    return lines


# -- the third page


def host_paragraphs(one: HostOffer) -> tuple[Paragraph, ...]:
    """Render a host's name, and below it the checks it passed or why it cannot be used."""
    name: Span = (clean(one.name, 100), Role.STRONG)
    if one.refusal:
        why = f"  {clean(one.refusal, 1000)}"
        return (Paragraph((("✗ ", Role.BAD), name), 2), Paragraph(((why, Role.PLAIN),), 2))
    sign: Span = ("● ", Role.GOOD) if one.proposed else ("○ ", Role.MUTED)
    word: Span = ("  proposed", Role.GOOD) if one.proposed else ("", Role.PLAIN)
    checks = clean(" · ".join(one.checks), 1000)
    return (Paragraph((sign, name, word), 2), Paragraph(((f"  {checks}", Role.PLAIN),), 2))


def copied(lines: Iterable[TextLine]) -> str:
    return "\n".join(line.line for line in lines)
