"""Works out when a backup was taken by the local clock, whatever the clock and time zone of its host. Pure.

The file name has the host's local time without a zone. The modification time of the snapshot is in epoch
seconds, but for a copy it may be the time of copying. Comparing the two reveals the zone.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from typing import Final, NamedTuple

HOUR: Final = 3600
YEAR: Final = 366 * 24 * HOUR
ZONES: Final = tuple(
    int(hours * HOUR)
    for hours in (*range(-12, 15), -9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75)
)
"""All UTC offsets in use, in seconds."""
RUN: Final = 300.0  # from the stamp, which is set first, to the end of the snapshot
AHEAD: Final = 300.0
ASTRAY: Final = 10.0  # a file may appear this much older than its stamp


@dataclass(frozen=True, slots=True)
class HostClock:
    """A host's clock.

    ``utc_offset`` is the host's local time minus UTC in seconds, or None if unknown. ``seconds_ahead`` is how
    far its clock is ahead of this machine's.
    """

    utc_offset: int | None = None
    ahead: int = 0


OUR_CLOCK: Final = HostClock()
"""The default for a host whose clock is not known."""


class Moment(NamedTuple):
    """A time in epoch seconds by the local clock. It is ``certain`` if the file's time and name agree."""

    at: float
    sure: bool


def age_of(taken: float | None, now: float) -> float | None:
    """Return the seconds since a backup, or None if it has no date or one in the future."""
    return None if taken is None or taken > now + AHEAD else max(0.0, now - taken)


@lru_cache(maxsize=1 << 14)
def taken_at(stamp: str, written: float, clock: HostClock) -> Moment | None:
    """Return the time of a backup by the local clock, or None if the stamp is not a date.

    ``stamp`` comes from the file name, and ``written_at`` is the modification time of the snapshot.
    """
    try:
        named = datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC).timestamp() - clock.ahead
    except ValueError:
        return None
    here = clock.utc_offset
    # Daylight saving time may have started or ended since the backup.
    zones = ZONES if here is None else (here, here - HOUR, here + HOUR)
    if any(-ASTRAY <= written - (named - zone) <= RUN for zone in zones):
        return Moment(written, True)
    by_name = named - (here or 0)
    # A copied file is newer than the backup. Of two uncertain times the earlier one is safer,
    # unless the file time was lost (1970).
    return Moment(written if 0 <= by_name - written <= YEAR else by_name, False)
