"""Evidence has one layout, and outside text in it is sanitized."""

from etcdtui.cli.health.status_text import format_evidence
from etcdtui.model.sources.evidence_rows import format_evidence_inline, make_latency_row, make_rows
from etcdtui.procedures.reports.findings_json import evidence_to_json
from etcdtui.ui.finding_text import render_evidence
from etcdtui.ui.rendering.styled_text import to_plain_text

ROWS = (
    make_latency_row("Mean fsync", 0.3, 0.02),
    make_latency_row("Ping", 0.001, 0.01, is_lower_bound=True),
    *make_rows("Log", "a line that is longer than the numbers", "", "Why?"),
)


def test_screen_and_command_line_show_the_same_aligned_rows():
    lines = list(format_evidence(ROWS, indent=2))
    assert lines == [to_plain_text(paragraph.line) for paragraph in render_evidence(ROWS)]
    assert lines == [
        "  Mean fsync  300 ms   limit 20 ms",
        "  Ping        >1.0 ms  limit 10 ms",
        "  Log         a line that is longer than the numbers",
        "              Why?",
    ]


def test_escape_sequence_in_a_value_is_not_shown():
    (line,) = format_evidence(make_rows("Log", "\x1b[2J\nnext"), indent=0)
    assert "\x1b" not in line and "\n" not in line


def test_json_has_the_rows_and_a_string_that_is_derived_from_them():
    assert [row["over_limit"] for row in evidence_to_json(ROWS)] == [True, False, False, False]
    assert format_evidence_inline(ROWS).endswith("10 ms). Log: a line that is longer than the numbers. Why?")
