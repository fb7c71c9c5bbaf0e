"""Texts of a restore's pages: survey progress, advice, backups, hosts."""

from collections.abc import Iterable, Mapping

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.revision_bump import includes_revision_bump
from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.planning.restore_advice import (
    ETCD_FACT_LABEL,
    SURVIVOR_CAVEAT,
    Alternative,
    AlternativeKind,
    RestoreAdvice,
    RestoreNeed,
)
from etcdtui.procedures.plan_lines import TextLine
from etcdtui.procedures.restore.decision import NEWER_DATA_RISK
from etcdtui.procedures.restore.options import BackupOption, HostOption, RestoreOptions
from etcdtui.procedures.restore.surveying.survey_data import SurveyProgress, is_host_reachable
from etcdtui.text import (
    format_count,
    format_duration,
    format_large_count,
    format_number,
    format_short_duration,
    join_with_and,
    sanitize,
)
from etcdtui.ui.backups.symbols import format_backup_status, format_backup_time
from etcdtui.ui.rendering.document_rows import TITLE_WIDTH, make_heading, render_error
from etcdtui.ui.rendering.styled_text import (
    Line,
    Paragraph,
    Role,
    Span,
    fit_to_width,
    muted_line,
    plain_line,
    wrap_line,
)

MAX_FIRST_PAGE_BACKUPS = 4  # the second page lists all of them
LOSS_COLUMN_OFFSET = 48  # cells
ALTERNATIVE_KEYS = {
    AlternativeKind.RECOVER: "c",
    AlternativeKind.REPLACE: "X",
    AlternativeKind.START: "s",
    AlternativeKind.QUORUM: "Q",
}
MEMBER_DATA_TITLE = "Member data, newest first"
LOCATIONS_LABEL = "backups"
NEED_SYMBOLS = {
    RestoreNeed.NO: ("● ", Role.GOOD),
    RestoreNeed.YES: ("▲ ", Role.BAD),
    RestoreNeed.ONLY_IF: ("▲ ", Role.WARN),
    RestoreNeed.UNKNOWN: ("? ", Role.WARN),
}


def render_restore_title(question: str, survey_age: float | None) -> Line:
    """Render the title with the survey's age in seconds, which is None while it runs."""
    title: Span = (f"Restore · {question}", Role.STRONG)
    if survey_age is None:
        return (title,)
    age_text = "just now" if survey_age < 5 else f"{format_short_duration(survey_age)} ago"
    return title, (f"  hosts checked {age_text}", Role.MUTED)


def format_distinct_time(backup_offer: BackupOption, offer: RestoreOptions) -> str:
    """Format the backup's time, with seconds if another backup was taken in the same minute."""
    backup = backup_offer.backup
    text = format_backup_time(backup)
    if backup.taken_at is None:
        return text
    minute = backup.taken_at // 60
    times = (other.backup.taken_at for other in offer.backups)
    is_ambiguous = sum(taken_at is not None and taken_at // 60 == minute for taken_at in times) > 1
    return f"{text}:{int(backup.taken_at % 60):02}" if is_ambiguous else text


def render_wrapped_error(error: EtcdTuiError, width: int) -> list[Line]:
    """Render an error and its next step, wrapped to this width."""
    return [
        part
        for paragraph in render_error(error.message, error.hint)
        for part in wrap_line(paragraph.line, width, paragraph.indent)
    ]


# -- the first page


def render_survey_progress(
    hosts: Iterable[str], progress_by_host: Mapping[str, SurveyProgress], seconds: float
) -> list[Paragraph]:
    """Render the progress of the survey, with one row for each host."""
    paragraphs = [
        Paragraph(
            plain_line(
                f"Checking every host and every backup location: {format_duration(seconds)}, "
                "a minute at most."
            )
        ),
        Paragraph(muted_line("This changes nothing. Press Esc to go back.")),
        Paragraph(()),
    ]
    # The progress of the backup locations is reported without a host name.
    paragraphs.append(_render_host_progress(LOCATIONS_LABEL, progress_by_host.get("")))
    paragraphs += [_render_host_progress(sanitize(host, 100), progress_by_host.get(host)) for host in hosts]
    return paragraphs


def _render_host_progress(name: str, progress: SurveyProgress | None) -> Paragraph:
    if progress is None:
        symbol, role, message = "○ ", Role.MUTED, "waiting"
    else:
        symbol, role = "◌ ", Role.ADVICE
        if progress.failed:
            symbol, role = "✗ ", Role.WARN
        elif progress.finished:
            symbol, role = "✓ ", Role.GOOD
        message = sanitize(progress.message, 600).removeprefix(f"{name} ")  # the name is already in front
    label = fit_to_width(name, TITLE_WIDTH - 2) if len(name) < TITLE_WIDTH - 2 else f"{name}  "
    return Paragraph(((symbol, role), (label, Role.STRONG), (message, Role.PLAIN)), TITLE_WIDTH)


def render_advice(
    offer: RestoreOptions, *, has_member_data: bool, max_backups: int, has_member_table: bool = False
) -> list[Paragraph]:
    """Render whether a restore is needed, the alternatives, the facts, and the loss for each backup.

    ``has_member_data`` adds the state of every member's data. A table of the members on the same page takes
    the place of the sentence about them.
    """
    advice = offer.advice
    paragraphs = _render_unfinished_restore(offer.unfinished_message) if offer.unfinished_message else []
    paragraphs.append(
        Paragraph((NEED_SYMBOLS[advice.need], (sanitize(advice.headline, 1000), Role.STRONG)), 2)
    )
    if advice.unusable_data_reason:
        paragraphs.append(Paragraph(plain_line(f"  {sanitize(advice.unusable_data_reason, 1000)}"), 2))
    for alternative in advice.alternatives:
        if alternative.kind is not AlternativeKind.QUORUM:
            paragraphs += [Paragraph(()), *_render_alternative(alternative)]
    paragraphs.append(Paragraph(()))
    paragraphs += [
        Paragraph(((f"{label:<6}", Role.MUTED), (sanitize(fact, 1000), Role.PLAIN)), 6)
        for label, fact in advice.facts
        if not (has_member_table and label == ETCD_FACT_LABEL)
    ]
    survivor, backups = (
        _render_survivor_offer(advice, offer.survey.view.now),
        _render_backup_losses(offer, max_backups),
    )
    paragraphs += [*survivor, *backups] if advice.prefers_survivor else [*backups, *survivor]
    if has_member_data:
        paragraphs += make_heading(MEMBER_DATA_TITLE)
        paragraphs += render_member_data(offer)
    return paragraphs


def render_member_data(offer: RestoreOptions) -> list[Paragraph]:
    """Render the state of every member's data, the newest first."""
    advice = offer.advice
    return [
        Paragraph((_choose_survivor_symbol(survivor), (sanitize(message, 1000), Role.PLAIN)), 2)
        for survivor, message in zip(advice.ranked_survivors, advice.survivor_descriptions, strict=True)
    ]


def fit_advice(
    offer: RestoreOptions, width: int, height: int, *, has_member_table: bool = False
) -> list[Paragraph]:
    """Render the advice, with the members' data and further backups as far as they fit."""
    paragraphs = render_advice(
        offer, has_member_data=True, max_backups=MAX_FIRST_PAGE_BACKUPS, has_member_table=has_member_table
    )
    spare_rows = height - sum(len(wrap_line(part.line, width, part.indent)) for part in paragraphs)
    max_backups = MAX_FIRST_PAGE_BACKUPS + max(0, spare_rows)
    return render_advice(
        offer, has_member_data=spare_rows >= 0, max_backups=max_backups, has_member_table=has_member_table
    )


def _render_unfinished_restore(message: str) -> list[Paragraph]:
    text = f"{sanitize(message, 400)} Use :resume to continue it, or :undo to revert it."
    return [Paragraph((("▲ ", Role.BAD), (text, Role.BAD)), 2), Paragraph(())]


def _render_alternative(alternative: Alternative) -> list[Paragraph]:
    key = ALTERNATIVE_KEYS.get(alternative.kind, "→") if alternative.kind is not None else "→"
    paragraphs = [Paragraph(((f"{key} ", Role.KEY), (sanitize(alternative.title, 400), Role.STRONG)), 2)]
    if alternative.reason:
        paragraphs.append(
            Paragraph((("  ", Role.PLAIN), (sanitize(alternative.reason, 1000), Role.PLAIN)), 2)
        )
    return paragraphs


def _render_choice_heading(key: str, title: str, column: str = "") -> Paragraph:
    text = fit_to_width(f"{title} ", LOSS_COLUMN_OFFSET - 2) if column else title
    return Paragraph(((f"{key} ", Role.KEY), (text, Role.STRONG), (column, Role.MUTED)))


def _render_data_summary(name: str, revision: int | None, age: float | None, *, is_newest: bool) -> Line:
    """Render a survivor or a backup in one form, so that they can be compared."""
    facts = [f"revision {format_number(revision)}"] if revision else []
    facts += [f"{format_short_duration(max(0.0, age))} old"] if age is not None else []
    return (
        (f"  {name}  ", Role.PLAIN),
        (f"{', '.join(facts)}  ", Role.MUTED),
        ("newest  " if is_newest else "", Role.GOOD),
    )


def _render_survivor_offer(advice: RestoreAdvice, now: float) -> list[Paragraph]:
    """Render the member to continue from, with what that would lose and when a backup is better."""
    offer = advice.survivor_offer
    if offer is None:
        return []
    key = "⏎" if advice.prefers_survivor else ALTERNATIVE_KEYS[AlternativeKind.QUORUM]
    title = "Continue from a survivor" if advice.recommends_restore else "Use a survivor anyway"
    other_hint = " Press o for another member." if offer.others else ""
    survivor, written_at = offer.survivor, offer.survivor.last_write_time
    age = None if written_at is None else now - written_at
    name = sanitize(survivor.label, 100)
    return [
        Paragraph(()),
        _render_choice_heading(key, title),
        Paragraph(_render_data_summary(name, survivor.revision, age, is_newest=advice.prefers_survivor), 2),
        Paragraph(plain_line(f"  {sanitize(offer.loss_message, 1000)}"), 2),
        Paragraph(muted_line(f"  {SURVIVOR_CAVEAT}{other_hint}"), 2),
    ]


def _render_backup_losses(offer: RestoreOptions, max_rows: int) -> list[Paragraph]:
    """Render the backups with what restoring each would lose, restorable ones first."""
    if not offer.backups:
        return [
            Paragraph(()),
            Paragraph(plain_line(qualify_missing_backup(offer.survey.view, "No backup was found"))),
        ]
    title = "Restore a backup" if offer.advice.recommends_restore else "Restore a backup anyway"
    key, column = ("b", "you also lose") if offer.advice.prefers_survivor else ("⏎", "you lose")
    paragraphs = [Paragraph(()), _render_choice_heading(key, title, column)]
    is_ahead_of_survivor = offer.advice.survivor_offer is not None and not offer.advice.prefers_survivor
    ordered = sorted(offer.backups, key=lambda backup_offer: backup_offer.refusal is not None)
    for backup_offer in ordered[:max_rows]:
        if backup_offer.refusal:
            loss, _ = format_restorability_cell(backup_offer)
            role = Role.MUTED
        else:
            loss = backup_offer.gap.short_loss
            role = Role.PLAIN
        backup = backup_offer.backup
        summary = _render_data_summary(
            format_distinct_time(backup_offer, offer),
            backup.revision,
            backup.age(offer.survey.view.now),
            is_newest=backup_offer.proposed and is_ahead_of_survivor,
        )
        padding = " " * (LOSS_COLUMN_OFFSET - sum(len(text) for text, _ in summary))
        paragraphs.append(Paragraph((*summary, (f"{padding}{sanitize(loss)}", role)), LOSS_COLUMN_OFFSET))
    omitted_count = len(ordered) - max_rows
    if omitted_count > 0:
        paragraphs.append(Paragraph(muted_line(f"  {format_count(omitted_count, 'more backup')}")))
    return paragraphs


def _choose_survivor_symbol(survivor: Survivor) -> Span:
    if survivor.running:
        return "● ", Role.GOOD
    return ("○ ", Role.ADVICE) if survivor.is_usable else ("✗ ", Role.WARN)


# -- the second page


def format_restorability_cell(backup_offer: BackupOption) -> Span:
    """Return a label that says whether the backup can be restored."""
    if backup_offer.refusal is not None:
        is_foreign = backup_offer.refusal.code is Refusal.OTHER_CLUSTER
        text, role = format_backup_status(backup_offer.backup, is_foreign)
        return (
            ("✗ unavailable", Role.WARN) if backup_offer.backup.is_usable and not is_foreign else (text, role)
        )
    if backup_offer.proposed:
        return "✓ proposed", Role.GOOD
    if backup_offer.is_only_older:
        return "○ older", Role.PLAIN
    if backup_offer.risks:
        return "▲ needs confirmation", Role.WARN
    return (
        ("✓ verified", Role.GOOD) if backup_offer.backup.is_verified else ("○ not verified yet", Role.PLAIN)
    )


def format_loss_cell(backup_offer: BackupOption) -> Span:
    """Return how far the backup is behind the newest data, in revisions or time."""
    gap = backup_offer.gap
    if not gap.comparable:
        return "–", Role.MUTED
    if gap.revisions is not None and gap.revisions <= 0:
        return "nothing", Role.GOOD
    if gap.revisions is not None and not includes_revision_bump(gap.revisions):
        bound = "≥" if gap.is_lower_bound else ""
        return f"{bound}{format_large_count(gap.revisions, 'revision')}", Role.PLAIN
    backup_age = gap.describe_age()
    return (backup_age, Role.PLAIN) if backup_age else ("?", Role.MUTED)


def render_backup_offer(backup_offer: BackupOption, width: int) -> list[Line]:
    """Render why the backup cannot be restored, or else the data loss and the phrases to type."""
    if backup_offer.refusal is not None:
        return render_wrapped_error(backup_offer.refusal, width)
    message = sanitize(backup_offer.gap.description, 600)
    symbol = "✓ " if backup_offer.proposed else "· "
    lines = wrap_line(((symbol, Role.GOOD), (message, Role.PLAIN)), width, 2)
    if not backup_offer.backup.is_verified:
        note = "The restore verifies it before anything stops."
        if backup_offer.needs_fetch:
            note = "It is packed. Press Enter to unpack and verify it on this machine first."
        lines += wrap_line((("· ", Role.MUTED), (note, Role.PLAIN)), width, 2)
    if extra_risks := [risk for risk in backup_offer.risks if risk.key != NEWER_DATA_RISK]:
        phrases = join_with_and([f"“{risk.phrase}”" for risk in extra_risks])
        lines += wrap_line(
            (("▲ ", Role.WARN), (f"You will confirm: {sanitize(phrases, 600)}", Role.PLAIN)), width, 2
        )
    return lines


# -- the third page


def render_host_offer(host: HostOption) -> tuple[Paragraph, ...]:
    """Render a host's name, and below it the checks it passed or why it cannot be used."""
    name: Span = (sanitize(host.name, 100), Role.STRONG)
    if host.refusal:
        reason = f"  {sanitize(host.refusal, 1000)}"
        return (Paragraph((("✗ ", Role.BAD), name), 2), Paragraph(((reason, Role.PLAIN),), 2))
    symbol: Span = ("● ", Role.GOOD) if host.proposed else ("○ ", Role.MUTED)
    label: Span = ("  proposed", Role.GOOD) if host.proposed else ("", Role.PLAIN)
    checks = sanitize(" · ".join(host.checks), 1000)
    return (Paragraph((symbol, name, label), 2), Paragraph(((f"  {checks}", Role.PLAIN),), 2))


def render_host_consequences(offer: RestoreOptions, backup_offer: BackupOption, host: str) -> list[Paragraph]:
    """Render what a restore on ``host`` does to each host, what it loses, and the risks to accept."""
    paragraphs: list[Paragraph] = []
    hosts = sorted(offer.survey.view.hosts, key=lambda host_view: host_view.name != host)
    for host_view in hosts:
        if host_view.name == host:
            symbol: Span = ("● ", Role.GOOD)
            outcome = "Its data is copied aside. etcd then starts from the backup, as the only member."
        elif is_host_reachable(host_view):
            symbol = ("○ ", Role.MUTED)
            outcome = "etcd is stopped and its data is moved aside. It then joins as a new member."
        else:
            symbol = ("▲ ", Role.WARN)
            outcome = (
                "It is unreachable. You confirm that it is off, and it must stay off until it is rebuilt."
            )
        paragraphs += [
            Paragraph((symbol, (sanitize(host_view.name, 100), Role.STRONG)), 2),
            Paragraph(plain_line(f"  {outcome}"), 2),
        ]
    paragraphs += make_heading("You lose")
    paragraphs.append(Paragraph(plain_line(sanitize(backup_offer.gap.loss, 600))))
    if backup_offer.risks:
        paragraphs += make_heading("You will be asked to accept")
        paragraphs += [
            Paragraph((("▲ ", Role.WARN), (sanitize(risk.sentence, 1000), Role.PLAIN)), 2)
            for risk in backup_offer.risks
        ]
    return paragraphs


def join_text_lines(lines: Iterable[TextLine]) -> str:
    return "\n".join(line.printable for line in lines)
