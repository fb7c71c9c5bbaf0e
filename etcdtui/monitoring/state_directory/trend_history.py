"""Samples saved between runs to detect trends in disk usage, database sizes and leader changes."""

import json
import threading
from pathlib import Path

from etcdtui.monitoring.state_directory.state_files import write_json_atomically

DEFAULT_SAMPLE_INTERVAL = 1800.0  # seconds between two samples
DEFAULT_RETENTION_SECONDS = 7 * 86400.0
Samples = tuple[tuple[float, int], ...]  # (epoch seconds, value), oldest first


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
        self._cache: dict[str, Samples] | None = None

    def add_sample(self, key: str, timestamp: float, value: int) -> Samples:
        """Add a sample unless the newest is less than ``interval`` seconds old.

        Return all samples for ``key``, oldest first.
        """
        with self._lock:
            if self._cache is None:
                self._cache = _load_history(self._path)
            cached_samples = self._cache.get(key, ())
            if cached_samples and 0 <= timestamp - _get_newest_time(cached_samples) < self._interval:
                return cached_samples
            # Reload the file, because another process may have added samples in the meantime.
            saved = _load_history(self._path)
            cutoff = timestamp - self._retention
            # Drop expired samples, and samples in the future, which come from a wrong clock.
            samples = tuple(
                (sampled_at, sampled_value)
                for sampled_at, sampled_value in saved.get(key, cached_samples)
                if cutoff < sampled_at < timestamp
            )
            if not samples or timestamp - _get_newest_time(samples) >= self._interval:
                samples = (*samples, (timestamp, value))
            # Forget the keys whose samples have all expired.
            self._cache = {
                other_key: other_samples
                for other_key, other_samples in saved.items()
                if other_samples and _get_newest_time(other_samples) > cutoff
            }
            self._cache[key] = samples
            write_json_atomically(self._path, self._cache)
            return samples


def _get_newest_time(samples: Samples) -> float:
    timestamp, _ = samples[-1]
    return timestamp


def _load_history(path: Path) -> dict[str, Samples]:
    """Load the saved samples. The result is empty if the file is missing or invalid."""
    try:
        data = json.loads(path.read_text(encoding="utf-8"))
        return {
            str(key): tuple((float(timestamp), int(value)) for timestamp, value in samples)
            for key, samples in data.items()
        }
    except OSError, ValueError, TypeError, AttributeError:
        return {}
