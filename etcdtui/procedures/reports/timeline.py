"""The record of when findings appeared and cleared, for the dashboard's events and the incident report."""

from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, list_slowed_keys
from etcdtui.model.planning.cleared_findings import SourceKey, is_fault_solved, list_silent_sources

MAX_TIMELINE_EVENTS = 1000
SETTLE_SECONDS = 60.0  # after a finding has gone, until the sources and the other findings have caught up


@dataclass(frozen=True, slots=True)
class FindingEvent:
    """A finding appeared or went away. ``at`` is in epoch seconds.

    ``is_solved`` means that its subject was seen to be healthy soon after it went away, and that it did not
    just drop out of sight.
    """

    at: float
    appeared: bool
    finding: Finding
    is_solved: bool = False


@dataclass(frozen=True, slots=True)
class _Clearance:
    """``fault`` has the member's present ID. ``silent_sources`` are those from while it was reported."""

    event: FindingEvent
    fault: Finding
    silent_sources: frozenset[SourceKey]


class Timeline:
    """Records when findings appear and clear while etcdtui runs. The oldest events are dropped."""

    def __init__(self, max_events: int = MAX_TIMELINE_EVENTS) -> None:
        self._events: deque[FindingEvent] = deque(maxlen=max_events)
        self._active_findings: dict[str, Finding] = {}
        self._recorded_causes: dict[str, set[str | None]] = {}  # of the active findings
        self._recorded_slowed_keys: dict[str, set[str]] = {}
        self._silent_sources: frozenset[SourceKey] = frozenset()
        self._unconfirmed: list[_Clearance] = []
        self.since: float | None = None  # epoch seconds from which the events are complete

    @property
    def events(self) -> tuple[FindingEvent, ...]:
        """The events, oldest first."""
        return tuple(self._events)

    def update(self, view: ClusterView, health: ClusterHealth, findings: Sequence[Finding]) -> None:
        """Record how the findings differ from the previous ones.

        A new severity or cause is an event, and so is slowness that spreads to another member.
        """
        if self.since is None:
            self.since = view.now
        current = {finding.key: finding for finding in findings}
        # A finding that is now listed under its cause still holds.
        effect_keys = {key for finding in findings for key in finding.effect_keys}
        current |= {key: finding for key, finding in self._active_findings.items() if key in effect_keys}
        silent_before, self._silent_sources = self._silent_sources, list_silent_sources(view, health)
        for key, finding in self._active_findings.items():
            if key in current:
                continue
            fault = finding
            if node := _find_failed_node(view, finding):
                if node.row is None or not node.row.is_healthy:
                    current[key] = finding  # It outlasts its finding, as when a restore drops the member.
                    continue
                fault = replace(finding, member_id=node.row.member.id)  # which may be a new member
            del self._recorded_causes[key], self._recorded_slowed_keys[key]
            self._add_event(event := FindingEvent(view.now, appeared=False, finding=finding))
            self._unconfirmed.append(_Clearance(event, fault, silent_before))
        self._confirm_clearances(view, health, current)
        for key, finding in current.items():
            previous = self._active_findings.get(key)
            if previous is None:
                self._recorded_causes[key] = {None}
            is_new_cause = finding.cause not in self._recorded_causes[key]  # a guess may come and go
            self._recorded_causes[key].add(finding.cause)
            slowed_keys = set(list_slowed_keys(finding))
            has_spread = not slowed_keys <= self._recorded_slowed_keys.setdefault(key, set())
            self._recorded_slowed_keys[key] |= slowed_keys
            if previous is None or previous.severity is not finding.severity or is_new_cause or has_spread:
                self._add_event(FindingEvent(view.now, True, finding))
        self._active_findings = current

    def _confirm_clearances(
        self, view: ClusterView, health: ClusterHealth, current: Mapping[str, Finding]
    ) -> None:
        clearances, self._unconfirmed = self._unconfirmed, []
        for clearance in clearances:
            event = clearance.event
            if view.now - event.at > SETTLE_SECONDS or event.finding.key in current:
                continue
            has_lost_source = not self._silent_sources <= clearance.silent_sources
            if has_lost_source or not is_fault_solved(view, health, clearance.fault, current.values()):
                self._unconfirmed.append(clearance)
            elif event in self._events:
                self._events[self._events.index(event)] = replace(event, is_solved=True)

    def _add_event(self, event: FindingEvent) -> None:
        if len(self._events) == self._events.maxlen:
            self.since = self._events[1].at
        self._events.append(event)


def _find_failed_node(view: ClusterView, finding: Finding) -> ClusterNode | None:
    """Return the present state of the node whose member the finding reported as failed."""
    if finding.code is not FindingCode.MEMBER_FAILED:
        return None
    nodes = assess_cluster(view).nodes
    by_id = [node for node in nodes if node.row and node.row.member.id == finding.member_id]
    by_name = [node for node in nodes if node.name and node.name == finding.subject]
    return next(iter(by_id or by_name), None)
