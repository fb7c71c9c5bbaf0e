"""Remembers a voter's crashes across commands, because a reboot or a rollout erases only their evidence.

Each member has a file that is named after its ID, so it is found however the cluster was opened, and no
command overwrites what another has learned about another member.
"""

from __future__ import annotations

import json
import math
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.state_directory.state_files import write_json_atomically

if TYPE_CHECKING:
    from etcdtui.model.cluster.probes.probe import MemberProbeResult

MAX_AGE_SECONDS = 3600.0  # after the probation; by then, crashes that go on have left new evidence


@dataclass(frozen=True, slots=True)
class _Record:
    """The durations are those of ``MemberProbeResult``. Both are 0 once the member has stayed up."""

    loop_run: float = 0.0
    probation: float = 0.0
    seen_at: float = 0.0


class CrashMemory:
    def __init__(self, state: Path) -> None:
        self._directory = state / "crashes"
        self._records: dict[int, _Record] = {}  # in case the directory cannot be written

    def list_looping_ids(self, now: float) -> tuple[int, ...]:
        """Return the members, of any cluster, that were last seen in a crash loop."""
        member_ids = set(self._records)
        with suppress(OSError):
            for path in self._directory.glob("*.json"):
                with suppress(ValueError):
                    member_ids.add(int(path.stem, 16))
        return tuple(sorted(id_ for id_ in member_ids if self._recall(id_, now).loop_run))

    def add_to(self, member_id: int, probe: MemberProbeResult) -> MemberProbeResult:
        """Return the probe, which may be unfinished, with what earlier ones have shown."""
        record = self._recall(member_id, probe.started_at)
        if _measure_run_since(probe, record.seen_at) >= max(record.probation, 2 * record.loop_run):
            record = _Record()
        return replace(probe, earlier_loop_run=record.loop_run, earlier_probation=record.probation)

    def record(self, view: ClusterView, member_id: int, probe: MemberProbeResult) -> MemberProbeResult:
        """Like ``add_to``, and also learn from this finished probe."""
        informed, assessment = self.add_to(member_id, probe), assess_cluster(view)
        row = assessment.health.find_member(member_id)
        if row is None or not row.is_voting:
            return informed
        durations = assessment.measure_crashes(row, informed)
        # A probe that only repeats what it was given must not make that any younger.
        earlier = self._recall(member_id, probe.started_at)
        is_changed = durations != (earlier.loop_run, earlier.probation)
        is_news = is_changed or any(assessment.measure_crashes(row, probe))
        if is_news and earlier.seen_at <= probe.started_at:
            record = self._records[member_id] = _Record(*durations, probe.started_at)
            write_json_atomically(self._get_path(member_id), asdict(record))
        return informed

    def _recall(self, member_id: int, now: float) -> _Record:
        records = (self._records.get(member_id, _Record()), _load_record(self._get_path(member_id)))
        current = (item for item in records if abs(now - item.seen_at) <= item.probation + MAX_AGE_SECONDS)
        return max(current, key=lambda item: item.seen_at, default=_Record())

    def _get_path(self, member_id: int) -> Path:
        return self._directory / f"{member_id:x}.json"


def _measure_run_since(probe: MemberProbeResult, seen_at: float) -> float:
    """Return the length of the run that a reboot has ended since that time, or 0 if none is known."""
    if (host := probe.own_host) is None:
        return 0.0
    has_booted = host.uptime is not None and probe.started_at - host.uptime > seen_at
    return host.crash_before_boot.next_run if has_booted and host.crash_before_boot else 0.0


def _load_record(path: Path) -> _Record:
    """The record is empty if the file is missing or invalid."""
    try:
        values = {name: float(value) for name, value in json.loads(path.read_bytes()).items()}
        return _Record(**values) if all(0 <= value < math.inf for value in values.values()) else _Record()
    except OSError, ValueError, TypeError, AttributeError, OverflowError:
        return _Record()
