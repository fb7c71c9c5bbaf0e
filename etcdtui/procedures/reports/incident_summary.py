"""The sentences with which the incident report starts. What was not seen is unknown, and never "none"."""

import math
import time
from collections.abc import Iterator, Sequence

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.measurements.log_review import EpisodeKind
from etcdtui.model.cluster.unread_sources import describe_unread_sources
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Severity
from etcdtui.procedures.reports.history.entry import HistoryEntry
from etcdtui.procedures.reports.incident_facts import IncidentFacts, is_fully_seen
from etcdtui.text import format_short_duration, join_with_and

_DIVERGENCE_CODES = (
    FindingCode.ALARM_CORRUPT,
    FindingCode.REVISIONS_DIFFER,
    FindingCode.CLUSTER_IDS_DIFFER,
    FindingCode.OLD_CLUSTER_RUNS,
)


def list_summary_sections(facts: IncidentFacts) -> list[tuple[str, list[str]]]:
    """Return each label with its items. Only three sections can have several."""
    return [
        ("Impact", [" ".join((_describe_period(facts), *_describe_impact(facts)))]),
        ("Cause", _list_causes(facts)),
        ("What was done", _list_actions(facts)),
        ("Data lost", [_describe_loss(facts)]),
        ("What remains", _list_remains(facts)),
    ]


def _describe_period(facts: IncidentFacts) -> str:
    if not facts.faults and not facts.runs:
        return "No incident was found."
    if facts.watched_since is None and all(fault.code for fault in facts.faults) and not facts.runs:
        return "The incident is not over, and its start was not seen."
    start = time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(facts.start))
    duration = _format_seconds(min(facts.end, facts.view.now) - facts.start)
    # The first record of a fault may come long after its start.
    watched = [fault for fault in facts.faults if fault.code]
    if not watched or not all(fault.is_start_known for fault in watched):
        start, duration = f"{start} or earlier", f"at least {duration}"
    if facts.end == math.inf:
        return f"The incident began on {start}, and is not over ({duration} so far)."
    return f"The incident lasted {duration}, from {start} to {facts.format_time(facts.end)}."


def _describe_impact(facts: IncidentFacts) -> Iterator[str]:
    yield _describe_quorum(facts)
    if rejections := _list_faults(facts, FindingCode.ALARM_NOSPACE, FindingCode.WRITES_STALLED):
        yield f"etcd took no writes{_describe_length(facts, rejections)}."
    failures = [
        fault
        for fault in _list_faults(facts, FindingCode.MEMBER_FAILED)
        if not facts.is_within_run(fault) and (fault.names_cause or not _list_outages(facts))
    ]
    if nodes := sorted({node for fault in failures for node in fault.nodes}):
        yield f"etcd on {join_with_and(nodes)} was out of service{_describe_length(facts, failures)}."
    if _list_outages(facts):
        return  # anything else is minor beside it
    if slowness := [fault for fault in facts.faults if fault.kind is Disruption.SLOWNESS and fault.code]:
        yield f"etcd was slow or under heavy load{_describe_length(facts, slowness)}."
    unseen = _list_faults(facts, FindingCode.STATE_UNKNOWN)
    if unseen and facts.watched_since is not None:
        yield f"Its state was unknown{_describe_length(facts, unseen)}."


def _describe_quorum(facts: IncidentFacts) -> str:
    if outages := _list_outages(facts):
        length = _describe_length(facts, outages)
        return f"Outage: etcd had no quorum, so the Kubernetes API was down{length}."
    logged = [
        f"The log of {harm.member} shows {harm.description}."
        for harm in facts.logs.harms
        if harm.kind == EpisodeKind.NO_LEADER and harm.end >= facts.start and harm.start < facts.watch_start
    ][:1]
    if restores := [entry.run for entry in facts.runs if entry.run and entry.run.outage]:
        lead = "Outage: the Kubernetes API was down during the restore, and perhaps before."
        return " ".join((lead, *logged, restores[-1].outage))
    if logged:
        return f"There may have been an outage. {logged[0]}"
    if not facts.was_watched:
        return "Whether there was an outage is unknown, because etcdtui was not watching."
    return "etcdtui saw no loss of quorum."


def _list_faults(facts: IncidentFacts, *codes: FindingCode) -> list[HistoryEntry]:
    return [fault for fault in facts.faults if fault.code in codes]


def _list_outages(facts: IncidentFacts) -> list[HistoryEntry]:
    return [fault for fault in facts.faults if fault.is_outage]


def _describe_length(facts: IncidentFacts, faults: Sequence[HistoryEntry]) -> str:
    if facts.watched_since is None:
        return " when this was written"
    bound = "" if all(map(is_fully_seen, faults)) else "at least "
    return f" for {bound}{_format_seconds(facts.measure_seconds(faults))}"


def _format_seconds(seconds: float) -> str:
    return format_short_duration(max(1.0, seconds), "s")


def _list_causes(facts: IncidentFacts) -> list[str]:
    causes = [
        f"{entry.run.cause} (recorded at {facts.format_time(entry.start)})."
        for entry in facts.runs
        if entry.run and entry.run.cause and not _was_cause_seen(facts, entry)
    ]
    for cause in facts.causes:
        is_timed = facts.watched_since is not None or not cause.code
        causes.append(
            f"{cause.text} (seen at {facts.format_time(cause.start)})." if is_timed else f"{cause.text}."
        )
    if not facts.faults and not causes:
        return ["No fault was found."]
    if not causes:
        first = min(facts.faults, key=lambda fault: fault.severity is not Severity.CRITICAL)
        causes = [f"Not established. The first clear sign: {first.text}."]
    boots = [
        f"{entry.text} at {facts.format_time(entry.start)}, as after a power failure."
        for entry in facts.entries
        if entry.kind is Disruption.BOOT and entry.names_cause and not facts.is_within_run(entry)
    ]
    return list(dict.fromkeys((*boots, *causes)))


def _was_cause_seen(facts: IncidentFacts, run: HistoryEntry) -> bool:
    return any(cause.code and cause.start <= run.start <= cause.end for cause in facts.causes)


def _list_actions(facts: IncidentFacts) -> list[str]:
    actions = []
    for entry in facts.runs:
        assert entry.run is not None
        left = f" It left this to do: {entry.run.remaining_work}." if entry.run.remaining_work else ""
        period = f"from {facts.format_time(entry.start)}"
        if entry.start < entry.end < math.inf:
            period += f" to {facts.format_time(entry.end)}"
        actions.append(f"{entry.run.text}, by {entry.run.owner} {period}.{left}")
    return actions or ["No run of etcdtui is recorded. What was done by hand is unknown."]


def _describe_loss(facts: IncidentFacts) -> str:
    if losses := [entry.run.loss for entry in facts.runs if entry.run and entry.run.loss]:
        return " ".join(losses)
    level = assess_cluster(facts.view).health.level
    if level in (HealthLevel.NO_QUORUM, HealthLevel.UNKNOWN):
        return "Unknown until etcd is seen to have quorum."
    if _list_faults(facts, *_DIVERGENCE_CODES):
        return "Unknown, because the members' data differed."
    if not facts.was_watched:
        return "Unknown, because etcdtui was not watching. It found no record of a restore."
    period = f"while etcdtui was watching (since {facts.format_time(facts.watch_start)})"
    if _list_faults(facts, FindingCode.QUORUM_LOST, FindingCode.STATE_UNKNOWN):
        return f"None {period}, unless etcd was restored by hand. It has quorum, and no restore is recorded."
    return f"None {period}. etcd kept its quorum, and no restore was run."


def _list_remains(facts: IncidentFacts) -> list[str]:
    health = assess_cluster(facts.view).health
    open_keys = {key for fault in facts.faults if fault.end == math.inf for key in fault.finding_keys}
    remains = [
        finding.summary
        for finding in facts.findings
        if finding.severity in URGENT_SEVERITIES or open_keys & {finding.key, *finding.effect_keys}
    ]
    # A later run may have done what an earlier one left.
    if facts.runs and (run := facts.runs[-1].run) and run.remaining_work:
        remains.append(f"Left by the last run: {run.remaining_work}.")
    if unread := describe_unread_sources(facts.view):
        remains.append(f"Not checked: {unread}.")
    if not remains and health.level is HealthLevel.HEALTHY:
        return [f"Nothing that etcdtui can see. {health.summary}"]
    return list(dict.fromkeys((*remains, f"Now: {health.summary}")))
