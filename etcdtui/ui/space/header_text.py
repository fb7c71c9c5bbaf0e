"""The top of the explorer: the quota, the parts of the file, the growth, and what to delete."""

from itertools import accumulate, pairwise

from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.planning.space_advice import describe_reclaimable_space
from etcdtui.model.planning.space_report import DELETION_HEADING, SECONDS_PER_DAY, SpaceReport
from etcdtui.text import format_count, format_duration, format_size
from etcdtui.ui.members.quota_meter import choose_quota_role
from etcdtui.ui.rendering.styled_text import Line, Role, Span, measure_width, pack_lines, wrap_line

LIVE_CELL: Span = ("▇", Role.FIRST_LINE)  # not the full block, which would join the bars of all rows
HISTORY_CELL: Span = ("▒", Role.SECOND_LINE)
_OVERHEAD_CELL: Span = ("▓", Role.MUTED)
_FREE_CELL: Span = ("░", Role.THIRD_LINE)
_SEPARATOR: Span = (" · ", Role.MUTED)


def render_size(report: SpaceReport) -> Line:
    """Render the size of the file, and its share of the quota if that is known."""
    size = format_size(report.space.file)
    if not report.quota:
        return ((size, Role.STRONG),)
    share = report.space.file / report.quota
    text = f"{size} of {format_size(report.quota)} quota ({int(share * 100)} %)"
    role = choose_quota_role(share)
    if role is Role.BAD:
        return ((f"✗ {text}", role),)
    return ((f"▲ {text}", role),) if role is Role.WARN else ((text, Role.STRONG),)


def render_parts(space: SpaceUsage, width: int) -> list[Line]:
    """Render a bar that is divided like the file, and its legend."""
    parts = (
        (LIVE_CELL, "live data", space.live),
        (HISTORY_CELL, "history", space.history),
        (_OVERHEAD_CELL, "overhead", max(0, space.overhead)),
        (_FREE_CELL, "free pages", max(0, space.free)),
    )
    ends = list(accumulate((size for _, _, size in parts), initial=0))
    columns = [round(width * end / max(1, ends[-1])) for end in ends]
    bar = tuple(
        (cell * (end - start), role)
        for ((cell, role), _, _), (start, end) in zip(parts, pairwise(columns), strict=True)
    )
    legend: list[Span] = []
    for cell, label, size in parts:
        legend += [cell, (f" {label} ", Role.MUTED), (f"{format_size(size)}   ", Role.PLAIN)]
    return [bar, tuple(legend)]


def render_outlook(report: SpaceReport, growth: Line, width: int) -> list[Line]:
    """Render what can be reclaimed, the growth, and when the quota is reached, as many per line as fit."""
    facts: list[Line] = [
        (("Reclaimable: ", Role.MUTED), (describe_reclaimable_space(report.space, report.quota), Role.PLAIN)),
        growth,
    ]
    if report.days_left:
        time_left = format_duration(report.days_left * SECONDS_PER_DAY)
        facts.append((("Quota reached: ", Role.MUTED), (f"in about {time_left}", Role.PLAIN)))
    return [line for packed in pack_lines(facts, width, _SEPARATOR) for line in wrap_line(packed, width, 2)]


def render_deletions(report: SpaceReport, width: int, max_lines: int) -> list[Line]:
    """Render the suggested deletions that fit, and at least one. A command is never cut short."""
    if not report.deletions:
        return []
    lines = wrap_line(((f"▲ {DELETION_HEADING}:", Role.WARN),), width, 2)
    for index, deletion in enumerate(report.deletions):
        facts: list[Line] = [((f"  {deletion.description}", Role.PLAIN),)]
        if deletion.command:
            facts.append((("  $ ", Role.KEY), (deletion.command, Role.STRONG)))
        joined = tuple(span for fact in facts for span in fact)
        if measure_width(joined) <= width:
            facts = [joined]
        new_lines = [line for fact in facts for line in wrap_line(fact, width, 4)]
        if index and len(lines) + len(new_lines) > max_lines:
            more = format_count(len(report.deletions) - index, "more group")
            return [*lines, (("  Press ", Role.MUTED), ("a", Role.KEY), (f" to see {more}.", Role.MUTED))]
        lines += new_lines
    return lines
