"""Time from a fault until the view and a diagnosis report it, and time to quit then."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from etcdtui.model.cluster.health import HealthLevel
from tests.bench.program import environment, python_pass
from tests.bench.report import Result, load, median, milliseconds
from tests.live.watched import Seen, watched

GONE = "masternode3"
FAULTS: dict[tuple[str, str], Callable[[Seen], bool]] = {
    ("stop", "start"): lambda state: state.health.level is HealthLevel.DEGRADED,
    ("freeze", "thaw"): lambda state: not state.member(GONE).is_healthy,
}


def measure(lab: Lab, folder: Path, quick: bool) -> Iterator[Result]:
    one = median([python_pass(environment(folder)) for _ in range(5)])
    noticed: dict[str, list[float]] = {hurt: [] for hurt, _ in FAULTS}
    examined: list[float] = []
    with watched(lab, folder / "noticed") as watch:
        for _ in range(2 if quick else 6):
            for (hurt, heal), said in FAULTS.items():
                lab.run_action(hurt, GONE)
                noticed[hurt].append(_seconds(lambda said=said: watch.until(said)))
                member = watch.look().member(GONE).member.id
                examined.append(
                    _seconds(lambda member=member: watch.cluster.probe_member(member, lambda _: None))
                )
                lab.run_action(heal, GONE)
                watch.healthy()
        for node in ("masternode1", "masternode2", GONE):
            lab.run_action("freeze-ssh", node)
        closed = _seconds(watch.cluster.close)
        for node in ("masternode1", "masternode2", GONE):
            lab.run_action("thaw-ssh", node)
    for hurt, times in noticed.items():
        yield _result(f"a member is reported unhealthy after “{hurt}”", times, 3, one)
    yield _result("diagnosis of an unhealthy member", examined, 5, one)
    yield _result("quitting while every SSH server hangs", [closed], 1, one)


def _seconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def _result(name: str, times: list[float], most: float, one: float) -> Result:
    took = median(times)
    measured = f"{took:.2f} s = {took / one:.0f} × python -c pass"
    return Result(name, measured, f"≤ {most:g} s", took <= most, [milliseconds("all", times), load()])
