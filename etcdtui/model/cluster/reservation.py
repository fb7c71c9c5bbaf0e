"""The reservation that lets one node go down, so that no other node gets the same answer meanwhile."""

from dataclasses import dataclass

RESERVATION_SECONDS = 3600.0  # until one expires that is not renewed


@dataclass(frozen=True, slots=True)
class Reservation:
    """A reservation as it was read from a host. If its file is unreadable, the names are empty."""

    version: str  # changes with the file, so that a host replaces only the one that was judged
    age: float  # seconds since it was made or renewed, by that host's clock
    run: str = ""
    owner: str = ""  # user@machine
    node: str = ""
    boot_id: str = ""  # of that node's host at the time

    @property
    def is_rolling(self) -> bool:
        """Whether a rolling run has made it. Such a run keeps it until it reserves the next node, or ends."""
        return self.run.startswith("rolling-")
