"""Sums up each cluster in one row of ``status --all``, as text and as JSON."""

import shutil
import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from etcdtui.advice_text import Advice
from etcdtui.cli.health.status_text import (
    LEVEL_TONES,
    SCHEMA_VERSION,
    SEVERITY_SYMBOLS,
    choose_exit_code,
    status_to_json,
)
from etcdtui.cli.options import EXIT_INTERNAL_ERROR, EXIT_UNKNOWN, EXIT_USAGE
from etcdtui.cli.terminal_output import (
    ColouredText,
    Tone,
    apply_colours,
    is_terminal,
    wrap_for_terminal,
)
from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup
from etcdtui.model.cluster.unread_sources import SourceKind, list_unread_sources
from etcdtui.model.findings.finding import Finding, Severity, group_findings_by_cause
from etcdtui.text import format_count, format_short_duration, sanitize

# A lost quorum must not hide behind a typo in another entry, and an unknown state may be a lost quorum.
_EXIT_CODES_BEST_FIRST = (0, 1, EXIT_UNKNOWN, EXIT_USAGE, EXIT_INTERNAL_ERROR, int(HealthLevel.NO_QUORUM))
_TITLES = ("CLUSTER", "VERDICT", "TOLERATES", "QUOTA", "BACKUP")
_WIDTHS = (11, 9, 5, 9)  # of the columns after the name
_MAX_NAME_WIDTH = 36  # a longer name shifts only its own row


@dataclass(frozen=True, slots=True)
class FleetRow:
    """None means unknown. With an ``error``, the cluster was not asked."""

    name: str
    exit_code: int
    headline: str = HealthLevel.UNKNOWN.label
    level: HealthLevel = HealthLevel.UNKNOWN  # of the headline
    can_lose: int | None = None
    quota_used: float | None = None  # the fraction on the fullest member
    has_backup: bool | None = None
    backup_age: float | None = None
    finding: str = ""
    severity: Severity = Severity.CRITICAL
    error: str = ""
    status: dict[str, Any] | None = None  # as ``status --json`` prints it
    warnings: tuple[str, ...] = ()


def summarize(assessment: Assessment, findings: Sequence[Finding], fail_on: str | None) -> FleetRow:
    view, health = assessment.view, assessment.health
    exit_code = choose_exit_code(assessment, fail_on)
    is_counted = health.level is not HealthLevel.UNKNOWN and bool(health.quorum.voters)
    shares = [
        row.status.db_size / row.quota
        for row in health.members
        if row.is_current and row.status and row.quota
    ]
    backup = find_latest_verified_backup(view)
    is_listed = bool(view.hosts) and not any(
        source.kind in (SourceKind.HOST, SourceKind.LOCATION) for source in list_unread_sources(view)
    )
    first = next((f for f in group_findings_by_cause(findings) if f.severity is not Severity.GOOD), None)
    finding = first.summary if first else ""
    if health.level is HealthLevel.UNKNOWN:
        finding = health.summary  # the finding only repeats the verdict, and this says why
    return FleetRow(
        view.name,
        exit_code,
        *assessment.headline,
        can_lose=assessment.dependable_quorum.fault_tolerance if is_counted else None,
        quota_used=max(shares, default=None),
        has_backup=bool(backup) if backup or is_listed else None,
        backup_age=backup.age(view.now) if backup else None,
        finding=finding,
        severity=first.severity if first else Severity.GOOD,
        status={**status_to_json(assessment), "exit_code": exit_code},
    )


def find_worst_row(rows: Sequence[FleetRow]) -> FleetRow:
    return max(rows, key=lambda row: (_EXIT_CODES_BEST_FIRST.index(row.exit_code), row.level))


class FleetTable:
    """Its columns depend only on the names, so a row can be printed before the others are known."""

    def __init__(self, names: Sequence[str]) -> None:
        longest = max(len(sanitize(name)) for name in (_TITLES[0], *names))
        self._widths = (min(longest, _MAX_NAME_WIDTH), *_WIDTHS)

    def format_titles(self) -> str:
        titles = "".join(self._pad(_TITLES))
        line = f"{titles}FINDING"
        return apply_colours(ColouredText((line if _fits_on_one_line(line) else titles.rstrip(), Tone.MUTED)))

    def format_row(self, row: FleetRow) -> str:
        """A finding that does not fit beside its row goes below it, because a cut one says too little."""
        can_lose = "?" if row.can_lose is None else str(row.can_lose)
        quota = "?" if row.quota_used is None else f"{row.quota_used:.0%}"
        if row.has_backup:
            backup = format_short_duration(row.backup_age)
        else:
            backup = "?" if row.has_backup is None else "none"
        name, verdict, *others = self._pad((sanitize(row.name), row.headline, can_lose, quota, backup))
        cells = ColouredText((name, Tone.STRONG), (verdict, LEVEL_TONES[row.level]), *others)
        alone = apply_colours(cells).rstrip()
        message = sanitize(row.error or row.finding, 1000)
        if not message:
            return alone
        symbol, tone = SEVERITY_SYMBOLS[row.severity]
        finding = (f"{symbol} {message}", tone)
        if _fits_on_one_line(line := ColouredText(cells, finding)):
            return apply_colours(line)
        return f"{alone}\n{wrap_for_terminal(ColouredText('  ', finding))}"

    def _pad(self, cells: Sequence[str]) -> list[str]:
        return [f"{cell:<{width}}  " for cell, width in zip(cells, self._widths, strict=True)]


def _fits_on_one_line(line: str) -> bool:
    return not is_terminal(sys.stdout) or len(line) <= shutil.get_terminal_size().columns


def format_totals(rows: Sequence[FleetRow], worst_status_command: str) -> str:
    """Count the verdicts, and say how to see more of the worst cluster."""
    counts = Counter(row.headline for row in rows)
    verdicts = ", ".join(f"{count} {headline}" for headline, count in counts.items())
    totals = f"{format_count(len(rows), 'cluster')}: {verdicts}."
    worst = find_worst_row(rows)
    # While an entry has an error, status refuses the whole file.
    if any(row.exit_code == EXIT_USAGE for row in rows) or worst.level is HealthLevel.HEALTHY:
        return wrap_for_terminal(totals)
    return wrap_for_terminal(sanitize(Advice(totals, "To see the worst, run:", worst_status_command), 4000))


def fleet_to_json(rows: Sequence[FleetRow], now: float) -> dict[str, Any]:
    clusters = [
        {
            "cluster": row.name,
            "verdict": row.status["verdict"] if row.status else HealthLevel.UNKNOWN.json_value,
            "headline": row.headline,
            "exit_code": row.exit_code,
            "can_lose": row.can_lose,
            "quota_used": None if row.quota_used is None else round(row.quota_used, 4),
            "has_backup": row.has_backup,
            "backup_age": None if row.backup_age is None else round(row.backup_age, 1),
            "finding": row.finding or None,
            "error": row.error or None,
            "status": row.status,
        }
        for row in rows
    ]
    exit_code = find_worst_row(rows).exit_code
    return {"schema": SCHEMA_VERSION, "at": now, "exit_code": exit_code, "clusters": clusters}
