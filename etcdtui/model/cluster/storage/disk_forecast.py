"""Free disk space, and a forecast of when the disk will be full at the current growth rate."""

from dataclasses import dataclass

from etcdtui.model.cluster.measurements.growth_rate import GrowthRate, compute_growth_rate
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.view import ClusterView, HostView

MIN_FREE_FRACTION = 0.17  # the kubelet evicts pods below 15%
DISK_FULL_WARNING_SECONDS = 7 * 86400.0  # warn if the disk will be full sooner than this
MIN_SPARE_BYTES = 8 * 2**30  # OpenShift's quota, and so the size of a copy of the largest database
MAX_DOWNTIME_SECONDS = 86400.0  # of another node
MIN_HISTORY_SECONDS = 2 * 3600.0  # a forecast needs at least this much history
MAX_FORECAST_TO_HISTORY_RATIO = 8  # A forecast looks ahead at most this many times the length of the history.


@dataclass(frozen=True, slots=True)
class DiskForecast:
    """A disk and its growth rate. ``seconds_until_full`` is None if no forecast can be made."""

    disk: DiskSpace
    growth: GrowthRate

    @property
    def is_nearly_full(self) -> bool:
        return bool(self.disk.total) and self.disk.free / self.disk.total < MIN_FREE_FRACTION

    @property
    def seconds_until_full(self) -> float | None:
        if not self.growth.rate or self.growth.seconds < MIN_HISTORY_SECONDS:
            return None
        seconds_left = self.disk.free / self.growth.rate
        horizon = min(DISK_FULL_WARNING_SECONDS, MAX_FORECAST_TO_HISTORY_RATIO * self.growth.seconds)
        return seconds_left if seconds_left < horizon else None

    @property
    def is_running_out(self) -> bool:
        return self.is_nearly_full or self.seconds_until_full is not None

    @property
    def outlasts_downtime(self) -> bool:
        """Whether etcd has enough space for as long as another node may be down."""
        seconds = self.seconds_until_full
        return self.disk.free >= MIN_SPARE_BYTES and (seconds is None or seconds > MAX_DOWNTIME_SECONDS)


def forecast_disk_space(
    view: ClusterView, host: HostView, disk: DiskSpace | None = None
) -> DiskForecast | None:
    """Return the forecast for a host's data disk. Pass ``disk`` to use a newer reading than the one in
    ``view``.
    """
    last_reading = host.facts.value.data_disk if host.facts.value else None
    disk = disk or last_reading
    if disk is None:
        return None
    current_usage = (view.now, disk.total - disk.free)
    return DiskForecast(disk, _estimate_sustained_growth((*host.disk_history, current_usage)))


def _estimate_sustained_growth(points: tuple[tuple[float, int], ...]) -> GrowthRate:
    """Return the lower of the overall growth rate and that of the most recent half of the period.

    This keeps a single large file from being mistaken for a trend.
    """
    overall = compute_growth_rate(points)
    latest_time, _ = points[-1]
    halfway_time = latest_time - overall.seconds / 2
    recent = compute_growth_rate([(time, size) for time, size in points if time >= halfway_time])
    return GrowthRate(min(overall.rate, recent.rate), overall.seconds)
