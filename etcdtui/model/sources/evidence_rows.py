"""Evidence as rows of a label, a value and a limit, and the one layout in which they are shown.

Findings and diagnoses list the deciding row first. ``lay_out_evidence`` aligns the rows for every output.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from etcdtui.text import format_milliseconds, sanitize

MAX_VALUE_CHARACTERS = 1000
_COLUMN_GAP = "  "


@dataclass(frozen=True, slots=True)
class EvidenceRow:
    """A measurement with the limit that it is judged by, or another fact as a label and a text.

    A label is a few fixed words, so that the column stays narrow. Names and other outside text are values.
    """

    label: str
    value: str
    limit: str = ""
    is_over_limit: bool = False
    limit_ratio: float = field(default=1.0, compare=False)  # value / limit, to rank measurements

    def __str__(self) -> str:
        limit = f" (limit {self.limit})" if self.limit else ""
        return f"{self.label}: {self.value}{limit}"


EvidenceRows = tuple[EvidenceRow, ...]  # the deciding row comes first


class EvidenceLine(NamedTuple):
    """The sanitized cells of a row, padded so that they line up when they are put side by side."""

    label: str
    value: str
    limit: str
    is_over_limit: bool


def make_rows(label: str, *values: str) -> EvidenceRows:
    """Return a row for each value that is not empty."""
    return tuple(EvidenceRow(label, value) for value in values if value)


def make_latency_row(
    label: str, seconds: float, limit_seconds: float, *, is_lower_bound: bool = False
) -> EvidenceRow:
    value = f"{'>' if is_lower_bound else ''}{format_milliseconds(seconds)} ms"
    return EvidenceRow(
        label, value, f"{limit_seconds * 1000:.0f} ms", seconds > limit_seconds, seconds / limit_seconds
    )


def lay_out_evidence(rows: Sequence[EvidenceRow]) -> Iterator[EvidenceLine]:
    """Align the rows in columns. A label is not repeated on the next line."""
    values = [sanitize(row.value, MAX_VALUE_CHARACTERS) for row in rows]
    label_width = max((len(row.label) for row in rows), default=0)
    value_width = max((len(value) for row, value in zip(rows, values, strict=True) if row.limit), default=0)
    previous_label = ""
    for row, value in zip(rows, values, strict=True):
        label = "" if row.label == previous_label else row.label
        previous_label = row.label
        limit = f"{' ' * (value_width - len(value))}{_COLUMN_GAP}limit {row.limit}" if row.limit else ""
        yield EvidenceLine(f"{label:<{label_width}}{_COLUMN_GAP}", value, limit, row.is_over_limit)


def format_evidence_inline(rows: Iterable[EvidenceRow]) -> str:
    """Return the rows as one string, for formats that have no room for a table."""
    parts, previous_label = [], ""
    for row in rows:
        text = row.value if row.label == previous_label and not row.limit else str(row)
        parts.append(text if text.endswith((".", "?", "!")) else f"{text}.")
        previous_label = row.label
    return " ".join(parts)
