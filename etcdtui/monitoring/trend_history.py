"""Samples saved between runs to detect trends in disk usage, database sizes and leader changes."""

from __future__ import annotations

import json
import threading
from pathlib import Path

from etcdtui.monitoring.state_files import write_json_atomically

DEFAULT_SAMPLE_INTERVAL = 1800.0  # seconds between two samples
DEFAULT_RETENTION_SECONDS = 7 * 86400.0
Points = tuple[tuple[float, int], ...]  # (epoch seconds, value), oldest first


class TrendHistory:
    """The saved samples of one cluster. Thread-safe, and other processes may write to the same file."""

    def __init__(
        self,
        path: Path,
        interval: float = DEFAULT_SAMPLE_INTERVAL,
        retention: float = DEFAULT_RETENTION_SECONDS,
    ) -> None:
        self._path, self._interval, self._retention = path, interval, retention
        self._lock = threading.Lock()
        self._cache: dict[str, Points] | None = None

    def add_sample(self, key: str, timestamp: float, value: int) -> Points:
        """Add a sample unless the last one is less than ``interval`` seconds old. Return all samples for
        ``key``.
        """
        with self._lock:
            if self._cache is None:
                self._cache = _load_history(self._path)
            points = self._cache.get(key, ())
            if points and 0 <= timestamp - points[-1][0] < self._interval:
                return points
            # Another process may have written in the meantime. Samples in the future come from a wrong clock.
            saved = _load_history(self._path)
            samples = tuple(
                point
                for point in saved.get(key, points)
                if timestamp - self._retention < point[0] < timestamp
            )
            if not samples or timestamp - samples[-1][0] >= self._interval:
                samples = (*samples, (timestamp, value))
            unexpired = {
                other_key: other_samples
                for other_key, other_samples in saved.items()
                if other_samples and other_samples[-1][0] > timestamp - self._retention
            }
            self._cache = unexpired | {key: samples}
            write_json_atomically(self._path, self._cache)
            return samples


def _load_history(path: Path) -> dict[str, Points]:
    """Load the saved samples. The result is empty if the file is missing or invalid."""
    try:
        data = json.loads(path.read_text(encoding="utf-8"))
        return {
            str(key): tuple((float(timestamp), int(value)) for timestamp, value in points)
            for key, points in data.items()
        }
    except (OSError, ValueError, TypeError, AttributeError):
        return {}
