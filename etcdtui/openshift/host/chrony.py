"""Parses chrony's view of a host's clock, and builds commands that correct the clock at once. No I/O."""

from __future__ import annotations

import calendar
import re
import time
from typing import Final

from etcdtui.model.cluster.platform import TimeSource
from etcdtui.openshift.paths import Layout
from etcdtui.text import age, clean

UNIT = "chronyd.service"
_OFF = re.compile(r"([\d.]{1,30}) seconds (fast|slow)")
_SOURCE = re.compile(r"([0-9A-F]{8}) \((.*)\)")
_NONE, _LOCAL = "00000000", "7F7F0101"  # reference IDs: no source yet; the host's own clock
_HEARD = "%a %b %d %H:%M:%S %Y"


def tracking(layout: Layout) -> tuple[str, ...]:
    return (*layout.sudo, "chronyc", "-n", "tracking")


def step_clock(layout: Layout) -> tuple[str, ...]:
    return (*layout.sudo, "chronyc", "makestep")


def restart(layout: Layout) -> tuple[str, ...]:
    """Return the command that restarts chronyd. As configured by OpenShift, it corrects a large offset on
    start.
    """
    return (*layout.sudo, "systemctl", "restart", UNIT)


def parse_tracking(text: str, now: float | None = None) -> TimeSource:
    """Parse what ``probe/chrony.sh`` printed at ``now`` by the host's clock. Invalid values are skipped."""
    fields = dict(
        (key.strip(), value.strip()) for key, _, value in (line.partition(":") for line in text.splitlines())
    )
    source, off = _SOURCE.match(fields.get("Reference ID", "")), _OFF.match(fields.get("System time", ""))
    synchronised = fields.get("Leap status", "") != "Not synchronised"
    reference = source[1] if source and synchronised else _NONE
    name = clean(source[2] or reference, 100) if source and reference not in (_NONE, _LOCAL) else ""
    try:
        offset = float(off[1]) * (1 if off[2] == "fast" else -1) if off else None
    except ValueError:
        offset = None
    try:
        heard = calendar.timegm(time.strptime(fields.get("Ref time (UTC)", ""), _HEARD))
    except ValueError:
        heard = None
    silent = max(0.0, now - heard) if name and now is not None and heard is not None else None
    disabled = fields.get("Unit", "").startswith(("disabled", "masked"))
    instead: Final = "PTP" if "phc2sys" in fields else "local" if reference == _LOCAL else ""
    return TimeSource(name, offset, silent, instead, disabled)


def in_words(source: TimeSource) -> str:
    """Return a clause that says what sets the clock."""
    if not source.server:
        return "chrony follows its own clock" if source.instead == "local" else "chrony has no time server"
    if source.lost:
        return f"chrony has not heard from {source.server} for {age(source.silent)}"
    off = "" if source.offset is None else f", {abs(source.offset):.1f} s off"
    return f"chrony follows {source.server}{off}"
