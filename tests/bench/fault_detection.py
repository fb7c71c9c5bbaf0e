"""Time from a fault until the view and a diagnosis report it."""

import time
from collections.abc import Callable, Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from etcdtui.model.cluster.health import HealthLevel
from tests.bench.report import Result, describe_load, format_milliseconds, median
from tests.live.lab_monitor import ObservedState, monitor_lab

FAULTY_NODE = "masternode3"
FAULTS: dict[tuple[str, str], Callable[[ObservedState], bool]] = {
    ("stop", "start"): lambda state: state.health.level is HealthLevel.DEGRADED,
    ("freeze", "thaw"): lambda state: not state.member(FAULTY_NODE).is_healthy,
}


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    detection_times: dict[str, list[float]] = {fault: [] for fault, _ in FAULTS}
    probe_times: list[float] = []
    with monitor_lab(lab, directory / "noticed") as watch:
        for _ in range(2 if quick else 6):
            for (fault, heal), is_detected in FAULTS.items():
                lab.run_action(fault, FAULTY_NODE)
                detection_times[fault].append(
                    _time_call(lambda is_detected=is_detected: watch.wait_until(is_detected))
                )
                member = watch.observe().member(FAULTY_NODE).member.id
                probe_times.append(
                    _time_call(lambda member=member: watch.cluster.probe_member(member, lambda _: None))
                )
                lab.run_action(heal, FAULTY_NODE)
                watch.wait_until_healthy()
    for fault, times in detection_times.items():
        yield _make_result(f"a member is reported unhealthy after “{fault}”", times, 3)
    yield _make_result("diagnosis of an unhealthy member", probe_times, 5)


def _time_call(work: Callable[[], object]) -> float:
    started = time.monotonic()
    work()
    return time.monotonic() - started


def _make_result(name: str, times: list[float], max_seconds: float) -> Result:
    seconds = median(times)
    return Result(
        name,
        f"{seconds:.2f} s",
        f"≤ {max_seconds:g} s",
        seconds <= max_seconds,
        [format_milliseconds("all", times), describe_load()],
    )
