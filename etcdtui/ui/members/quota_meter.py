"""The share of its quota that a database uses, as a small meter for a table."""

from etcdtui.model.cluster.measurements.quota import QUOTA_CRITICAL_FRACTION, QUOTA_WARNING_FRACTION
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width

METER_WIDTH = 6
FILLED, UNFILLED = "━", "─"  # lines, because blocks in neighbouring rows would merge


def choose_quota_role(share: float) -> Role:
    if share > QUOTA_CRITICAL_FRACTION:
        return Role.BAD
    return Role.WARN if share > QUOTA_WARNING_FRACTION else Role.ADVICE


def format_quota_meter(share: float) -> Span:
    """Return the meter with its percentage, as in "━━──── 26%"."""
    filled_cells = min(METER_WIDTH, max(1, round(share * METER_WIDTH)))
    meter = (FILLED * filled_cells).ljust(METER_WIDTH, UNFILLED)
    return f"{meter} {share:>3.0%}", choose_quota_role(share)


def render_quota_meter(cell: Span, width: int) -> Line:
    """Fit a formatted meter to ``width`` cells, and dim its unfilled part."""
    text, role = cell
    filled, first_unfilled, rest = fit_to_width(text, width).partition(UNFILLED)
    percentage = rest.lstrip(UNFILLED)
    unfilled = first_unfilled + rest.removesuffix(percentage)
    return (filled, role), (unfilled, Role.MUTED), (percentage, Role.PLAIN if role is Role.ADVICE else role)
