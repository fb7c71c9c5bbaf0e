"""Samples saved between runs to detect trends in disk usage, database sizes and leader changes."""

from __future__ import annotations

import json
import threading
from pathlib import Path

from etcdtui.monitoring.state_files import write_whole

EVERY = 1800.0  # seconds between two samples
KEPT = 7 * 86400.0
Points = tuple[tuple[float, int], ...]  # (epoch seconds, value), oldest first


class DiskHistory:
    """The saved samples of one cluster. Thread-safe, and other processes may write to the same file."""

    def __init__(self, path: Path, every: float = EVERY, kept: float = KEPT) -> None:
        self._path, self._every, self._kept = path, every, kept
        self._lock = threading.Lock()
        self._known: dict[str, Points] | None = None

    def note(self, host: str, at: float, used: int) -> Points:
        """Add a sample unless the last one is less than ``interval`` seconds old. Return all samples for
        ``key``.
        """
        with self._lock:
            if self._known is None:
                self._known = _read(self._path)
            points = self._known.get(host, ())
            if points and 0 <= at - points[-1][0] < self._every:
                return points
            # Another process may have written in the meantime. Samples in the future come from a wrong clock.
            known = _read(self._path)
            earlier = tuple(point for point in known.get(host, points) if at - self._kept < point[0] < at)
            if not earlier or at - earlier[-1][0] >= self._every:
                earlier = (*earlier, (at, used))
            fresh = {key: old for key, old in known.items() if old and old[-1][0] > at - self._kept}
            self._known = fresh | {host: earlier}
            write_whole(self._path, self._known)
            return earlier


def _read(path: Path) -> dict[str, Points]:
    """Load the saved samples. The result is empty if the file is missing or invalid."""
    try:
        told = json.loads(path.read_text(encoding="utf-8"))
        return {
            str(host): tuple((float(at), int(used)) for at, used in points) for host, points in told.items()
        }
    except (OSError, ValueError, TypeError, AttributeError):
        return {}
