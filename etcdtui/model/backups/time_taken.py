"""Works out when a backup was taken by the local clock, whatever the clock and time zone of its host. Pure.

The file name has the host's local time without a zone. The modification time of the snapshot is in epoch
seconds, but for a copy it may be the time of copying. Comparing the two reveals the zone.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from typing import Final, NamedTuple

SECONDS_PER_HOUR: Final = 3600
SECONDS_PER_YEAR: Final = 366 * 24 * SECONDS_PER_HOUR
UTC_OFFSETS: Final = tuple(
    int(hours * SECONDS_PER_HOUR)
    for hours in (*range(-12, 15), -9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75)
)
"""All UTC offsets in use, in seconds."""
MAX_BACKUP_DURATION_SECONDS: Final = 300.0  # from the stamp, which is set first, to the end of the snapshot
MAX_CLOCK_SKEW_SECONDS: Final = 300.0
MTIME_TOLERANCE_SECONDS: Final = 10.0  # a file may appear this much older than its stamp


@dataclass(frozen=True, slots=True)
class HostClock:
    """A host's clock.

    ``utc_offset`` is the host's local time minus UTC in seconds, or None if unknown. ``seconds_ahead`` is how
    far its clock is ahead of this machine's.
    """

    utc_offset: int | None = None
    seconds_ahead: int = 0


UNKNOWN_CLOCK: Final = HostClock()
"""The default for a host whose clock is not known."""


class BackupTime(NamedTuple):
    """A time in epoch seconds by the local clock. It is ``certain`` if the file's time and name agree."""

    timestamp: float
    certain: bool


def compute_backup_age(backup_time: float | None, now: float) -> float | None:
    """Return the seconds since a backup, or None if it has no date or one in the future."""
    if backup_time is None or backup_time > now + MAX_CLOCK_SKEW_SECONDS:
        return None
    return max(0.0, now - backup_time)


@lru_cache(maxsize=1 << 14)
def resolve_backup_time(stamp: str, written_at: float, clock: HostClock) -> BackupTime | None:
    """Return the time of a backup by the local clock, or None if the stamp is not a date.

    ``stamp`` comes from the file name, and ``written_at`` is the modification time of the snapshot.
    """
    try:
        stamp_as_utc = (
            datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC).timestamp() - clock.seconds_ahead
        )
    except ValueError:
        return None
    host_offset = clock.utc_offset
    offsets: tuple[int, ...] = UTC_OFFSETS
    if host_offset is not None:
        # Daylight saving time may have started or ended since the backup.
        offsets = (host_offset, host_offset - SECONDS_PER_HOUR, host_offset + SECONDS_PER_HOUR)
    for started_at in (stamp_as_utc - offset for offset in offsets):
        if -MTIME_TOLERANCE_SECONDS <= written_at - started_at <= MAX_BACKUP_DURATION_SECONDS:
            # A snapshot lacks what was written while it was being saved.
            return BackupTime(min(started_at, written_at), certain=True)
    stamp_time = stamp_as_utc - (host_offset or 0)
    # A copied file is newer than the backup. Of two uncertain times the earlier one is safer,
    # unless the file time was lost (1970).
    prefer_file_time = 0 <= stamp_time - written_at <= SECONDS_PER_YEAR
    return BackupTime(written_at if prefer_file_time else stamp_time, certain=False)
