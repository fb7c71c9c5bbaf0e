"""Parses chrony's view of a host's clock, and builds commands that correct the clock at once. No I/O."""

import calendar
import re
import time
from typing import Literal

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
    fields = {}
    for line in text.splitlines():
        key, _, value = line.partition(":")
        fields[key.strip()] = value.strip()
    source_match = _SOURCE_PATTERN.match(fields.get("Reference ID", ""))
    synchronised = fields.get("Leap status", "") != "Not synchronised"
    reference_id, name = _NO_SOURCE_ID, ""
    if source_match and synchronised:
        reference_id, address = source_match.groups()
        if reference_id not in (_NO_SOURCE_ID, _LOCAL_CLOCK_ID):
            name = sanitize(address or reference_id, 100)
    offset = _parse_offset(fields.get("System time", ""))
    try:
        last_update = calendar.timegm(time.strptime(fields.get("Ref time (UTC)", ""), _REF_TIME_FORMAT))
    except ValueError:
        last_update = None
    seconds_since_sync = None
    if name and now is not None and last_update is not None:
        seconds_since_sync = max(0.0, now - last_update)
    disabled = fields.get("Unit", "").startswith(("disabled", "masked"))
    alternative_source: Literal["", "PTP", "local"] = ""
    if "phc2sys" in fields:
        alternative_source = "PTP"
    elif reference_id == _LOCAL_CLOCK_ID:
        alternative_source = "local"
    return TimeSource(name, offset, seconds_since_sync, alternative_source, disabled)


def _parse_offset(text: str) -> float | None:
    """Parse ``0.5 seconds fast`` as 0.5 and ``0.5 seconds slow`` as -0.5. Return None if it is invalid."""
    match = _OFFSET_PATTERN.match(text)
    if match is None:
        return None
    try:
        seconds = float(match[1])
    except ValueError:
        return None
    return seconds if match[2] == "fast" else -seconds


def describe_time_source(source: TimeSource) -> str:
    """Return a clause that says what sets the clock."""
    if not source.server:
        if source.alternative_source == "local":
            return "chrony follows its own clock"
        return "chrony has no time server"
    if source.is_unsynchronized:
        return f"chrony has not heard from {source.server} for {format_duration(source.seconds_since_sync)}"
    offset = "" if source.offset is None else f", {abs(source.offset):.1f} s off"
    return f"chrony follows {source.server}{offset}"
