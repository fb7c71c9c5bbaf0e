"""Results of a measurement: one line for each figure, followed by the raw numbers."""

import os
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Result:
    """``met`` is None if there is no goal, or if it could not be measured."""

    name: str
    measured: str
    goal: str
    met: bool | None
    raw: Sequence[str] = field(default=())

    @classmethod
    def from_ratio(
        cls, name: str, ratio: float, reference: str, max_ratio: float, raw: Sequence[str]
    ) -> Result:
        return cls(
            name,
            f"{ratio:.2f} × {reference}",
            f"≤ {max_ratio:g} ×",
            ratio <= max_ratio,
            [*raw, describe_load()],
        )

    @classmethod
    def from_figure(cls, name: str, measured: str, *raw: str) -> Result:
        return cls(name, measured, "", None, [*raw, describe_load()])

    @classmethod
    def from_times(
        cls, name: str, seconds: Sequence[float], statistic: Callable[[Sequence[float]], float]
    ) -> Result:
        measured = f"{statistic(seconds) * 1e3:.0f} ms ({statistic.__name__})"
        return cls.from_figure(name, measured, format_milliseconds("all", seconds))

    def format_lines(self) -> list[str]:
        sign = {True: "✓", False: "✗", None: "·"}[self.met]
        goal = f"   (goal: {self.goal})" if self.goal else ""
        return [f"{sign} {self.name}: {self.measured}{goal}", *(f"    {line}" for line in self.raw)]


def format_milliseconds(name: str, seconds: Sequence[float]) -> str:
    """Median, 95th percentile, extremes and count of times in seconds."""
    ranked = sorted(seconds)
    high = ranked[min(len(ranked) - 1, int(0.95 * len(ranked)))]
    return (
        f"{name}: median {statistics.median(ranked) * 1e3:.1f} ms, p95 {high * 1e3:.1f}, "
        f"{ranked[0] * 1e3:.1f} to {ranked[-1] * 1e3:.1f}, n={len(ranked)}"
    )


def median(seconds: Sequence[float]) -> float:
    return statistics.median(seconds)


def p95(seconds: Sequence[float]) -> float:
    ranked = sorted(seconds)
    return ranked[min(len(ranked) - 1, int(0.95 * len(ranked)))]


def describe_load() -> str:
    """Load of the machine, including the measurement."""
    return f"load {os.getloadavg()[0]:.2f} on {os.cpu_count()} cores"
