"""Parses chrony's view of a host's clock, and builds commands that correct the clock at once. No I/O."""

from __future__ import annotations

import calendar
import re
import time
from typing import Final

from etcdtui.model.cluster.platform import TimeSource
from etcdtui.openshift.paths import Layout
from etcdtui.text import format_duration, sanitize

UNIT = "chronyd.service"
_OFFSET_PATTERN = re.compile(r"([\d.]{1,30}) seconds (fast|slow)")
_SOURCE_PATTERN = re.compile(r"([0-9A-F]{8}) \((.*)\)")
_NO_SOURCE_ID, _LOCAL_CLOCK_ID = "00000000", "7F7F0101"  # reference IDs: no source yet; the host's own clock
_REF_TIME_FORMAT = "%a %b %d %H:%M:%S %Y"


def build_tracking_command(layout: Layout) -> tuple[str, ...]:
    return (*layout.sudo, "chronyc", "-n", "tracking")


def build_makestep_command(layout: Layout) -> tuple[str, ...]:
    return (*layout.sudo, "chronyc", "makestep")


def build_restart_command(layout: Layout) -> tuple[str, ...]:
    """Return the command that restarts chronyd. As configured by OpenShift, it corrects a large offset on
    start.
    """
    return (*layout.sudo, "systemctl", "restart", UNIT)


def parse_tracking(text: str, now: float | None = None) -> TimeSource:
    """Parse what ``probe/chrony.sh`` printed at ``now`` by the host's clock. Invalid values are skipped."""
    fields = dict(
        (key.strip(), value.strip()) for key, _, value in (line.partition(":") for line in text.splitlines())
    )
    source, offset_match = (
        _SOURCE_PATTERN.match(fields.get("Reference ID", "")),
        _OFFSET_PATTERN.match(fields.get("System time", "")),
    )
    synchronised = fields.get("Leap status", "") != "Not synchronised"
    reference = source[1] if source and synchronised else _NO_SOURCE_ID
    name = (
        sanitize(source[2] or reference, 100)
        if source and reference not in (_NO_SOURCE_ID, _LOCAL_CLOCK_ID)
        else ""
    )
    try:
        offset = float(offset_match[1]) * (1 if offset_match[2] == "fast" else -1) if offset_match else None
    except ValueError:
        offset = None
    try:
        last_update = calendar.timegm(time.strptime(fields.get("Ref time (UTC)", ""), _REF_TIME_FORMAT))
    except ValueError:
        last_update = None
    silent_seconds = (
        max(0.0, now - last_update) if name and now is not None and last_update is not None else None
    )
    disabled = fields.get("Unit", "").startswith(("disabled", "masked"))
    alternative_source: Final = (
        "PTP" if "phc2sys" in fields else "local" if reference == _LOCAL_CLOCK_ID else ""
    )
    return TimeSource(name, offset, silent_seconds, alternative_source, disabled)


def describe_time_source(source: TimeSource) -> str:
    """Return a clause that says what sets the clock."""
    if not source.server:
        return (
            "chrony follows its own clock"
            if source.alternative_source == "local"
            else "chrony has no time server"
        )
    if source.is_unsynchronized:
        return f"chrony has not heard from {source.server} for {format_duration(source.seconds_since_sync)}"
    offset = "" if source.offset is None else f", {abs(source.offset):.1f} s off"
    return f"chrony follows {source.server}{offset}"
