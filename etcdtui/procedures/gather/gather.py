"""Collects the evidence about a cluster and writes it as one archive. It only reads from the cluster."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.kept_probe import choose_probe
from etcdtui.model.cluster.unread_sources import SourceKind, list_unread_sources
from etcdtui.model.cluster.view import API_SUBJECT, ClusterView
from etcdtui.model.sources.wait_limits import LATE_API_TIMEOUT
from etcdtui.monitoring.diagnoses import PROBE_WAIT_TIMEOUT
from etcdtui.monitoring.first_view import collect_status_view, wait_for_sources
from etcdtui.monitoring.gather.collection import (
    Collection,
    Gap,
    explain_outcome,
    merge_collections,
    unwrap_collection,
)
from etcdtui.monitoring.gather.logs import CollectedLogReader, collect_logs
from etcdtui.monitoring.gather.objects import OBJECTS_TIMEOUT, collect_objects
from etcdtui.monitoring.gather.operator_log import collect_operator_log
from etcdtui.monitoring.gather.view_file import VIEW_FILE
from etcdtui.monitoring.readiness import is_api_awaited
from etcdtui.openshift.must_gather.written_layout import format_timestamp
from etcdtui.parallel import BackgroundCall, Value, call_for_each
from etcdtui.procedures.gather.archive import write_archive
from etcdtui.procedures.gather.etcd_info import collect_etcd_info
from etcdtui.procedures.gather.own_files import describe_commands, describe_hosts, describe_view, format_runs
from etcdtui.procedures.gather.readme import describe_gaps, format_readme
from etcdtui.procedures.reports.incident import Incident, make_incident

if TYPE_CHECKING:
    from etcdtui.monitoring.cluster import Cluster
    from etcdtui.monitoring.logs.collector import LogReader
    from etcdtui.procedures.journal.reader import RunRecord


@dataclass(frozen=True, slots=True)
class SavedArchive:
    """``view`` is the one that it holds. Each line of ``missing`` names what it lacks, and why."""

    path: Path
    view: ClusterView
    missing: Sequence[str] = ()


def make_archive_name(cluster: str, now: float) -> str:
    """Return the name of the top directory, which is also the default for the file."""
    safe_name = re.sub(r"[^A-Za-z0-9_-]+", "-", cluster)[:60].strip("-") or "cluster"
    return f"etcdtui-gather-{safe_name}-{time.strftime('%Y%m%d-%H%M%S', time.localtime(now))}"


def gather_archive(
    cluster: Cluster,
    incident: Incident | None,
    format_incident: Callable[[Incident, LogReader], str],
    list_runs: Callable[[], Sequence[RunRecord]],
    target: Path,
    has_logged_delays: Callable[[], bool] | None = None,
) -> SavedArchive:
    """Blocks. A source that fails is named in the result. Raises EtcdTuiError if nothing was written.

    ``incident`` is what a dashboard has seen so far. The stored view is taken after the collection, by when
    slow sources have answered.
    """
    wait_for_sources(cluster)
    objects_call = BackgroundCall(
        "reading the API objects",
        partial(_collect_objects, cluster, cluster.view()),
        2 * OBJECTS_TIMEOUT,  # includes the login
        runtime=cluster.runtime,
    )
    logs, operator_log = collect_logs(cluster), collect_operator_log(cluster)
    objects = unwrap_collection(API_SUBJECT, objects_call.wait(), 2 * OBJECTS_TIMEOUT)
    if objects.files:
        cluster.wait(lambda view: not is_api_awaited(view), LATE_API_TIMEOUT)
    view = _keep_better_probes(collect_status_view(cluster, None, has_logged_delays), cluster.view())
    probed_view, probe_gaps = _probe_remaining_members(cluster, view)
    view = _choose_stored_view(view, probed_view)
    view = replace(view, prometheus=cluster.view().prometheus)  # nothing has waited for it
    if incident is None:
        incident = make_incident(view)
    else:
        # Only the dashboard knows when its procedures started.
        events = [event for event in incident.view.history.events if event not in view.history.events]
        view = replace(view, history=view.history.add_events(events))
        incident = replace(incident, view=view, findings=assess_cluster(view).findings)
    collected = merge_collections(
        (
            objects,
            Collection({VIEW_FILE: view}, (*_list_view_gaps(view), *probe_gaps)),
            collect_etcd_info(view),
            logs,
            operator_log,
            describe_view(view),
            describe_hosts(probed_view),
            describe_commands(cluster.command_log()),
            _describe_runs(
                partial(format_incident, incident, CollectedLogReader(logs, view)), list_runs, view.now
            ),
        )
    )
    files = {
        **collected.files,
        "timestamp": f"{format_timestamp(view.now)}\n{format_timestamp(cluster.now())}\n",
        "README": format_readme(view, list(collected.files), collected.gaps),
    }
    write_archive(target, make_archive_name(view.name, view.now), files, view.now)
    return SavedArchive(target, view, describe_gaps(collected.gaps))


def _collect_objects(cluster: Cluster, view: ClusterView) -> Collection:
    if (gap := view.api_gap) is not None and not gap.is_late:
        return Collection(gaps=(Gap(API_SUBJECT, gap.explanation),))
    return collect_objects(cluster.get_api_client(), cluster.runtime)


def _keep_better_probes(view: ClusterView, watched: ClusterView) -> ClusterView:
    """A dashboard may have read more on a busy host than the last probe did."""
    probes = {
        member_id: choose_probe(view, member_id, watched.probes.get(member_id), probe)
        for member_id, probe in view.probes.items()
    }
    return replace(view, probes={**watched.probes, **probes})


def _probe_remaining_members(cluster: Cluster, view: ClusterView) -> tuple[ClusterView, list[Gap]]:
    """Whoever opens the archive cannot probe a member any more, so the healthy ones are probed too."""
    labels = {
        row.member.id: row.member.label
        for row in assess_cluster(view).health.members
        if row.member.id not in view.probes or not view.probes[row.member.id].is_complete
    }
    outcomes = call_for_each(
        "probing a member",
        lambda member_id: cluster.probe_member(member_id, lambda partial_result: None),
        labels,
        PROBE_WAIT_TIMEOUT,
        cluster.runtime,
    )
    gaps = []
    for member_id, outcome in outcomes.items():
        if isinstance(outcome, Value):
            view = view.add_probe(member_id, outcome.value)
        else:
            gaps.append(Gap("the diagnosis", explain_outcome(outcome, PROBE_WAIT_TIMEOUT), labels[member_id]))
    return view, gaps


def _choose_stored_view(view: ClusterView, probed_view: ClusterView) -> ClusterView:
    """Leave out the new probes of healthy members if the archive would then disagree with the live view.

    What they found is still in the archive's diagnoses.
    """
    for row in assess_cluster(view).health.members:
        is_awaited = row.member.id in view.probes or not row.is_healthy
        if is_awaited and row.member.id in probed_view.probes:
            view = view.add_probe(row.member.id, probed_view.probes[row.member.id])
    return probed_view if _list_conclusions(probed_view) == _list_conclusions(view) else view


def _list_conclusions(view: ClusterView) -> object:
    """Return the verdict, the causes and the next steps."""
    assessment = assess_cluster(view)
    causes = [(problem.node.name, problem.cause) for problem in assessment.problems]
    return assessment.headline, causes, assessment.next_steps


def _list_view_gaps(view: ClusterView) -> list[Gap]:
    gaps = []
    for source in list_unread_sources(view):
        if source.kind is SourceKind.HOST:
            gaps.append(Gap("the host evidence", source.unknown.explanation, source.name))
        else:
            gaps.append(Gap(source.unknown.subject, source.unknown.explanation))
    if view.api_gap is None:
        alerts = view.prometheus.alerts
        if alerts.read_at is None:
            gaps.append(
                Gap(
                    "the alerts and metrics from Prometheus",
                    alerts.problem.message if alerts.problem else "no answer yet",
                )
            )
        elif not any(reading.value for reading in view.prometheus.history_by_span.values()):
            gaps.append(Gap("the metrics from Prometheus", "they were not read"))
    return gaps


def _describe_runs(
    write_report: Callable[[], str], list_runs: Callable[[], Sequence[RunRecord]], now: float
) -> Collection:
    try:
        report, journal = write_report(), format_runs(list_runs(), now)
    except EtcdTuiError as error:  # a report without the runs would deny a restore
        return Collection(gaps=(Gap("the journal of procedures and the report", error.message),))
    return Collection({"etcdtui/report.md": report, "etcdtui/journal.txt": journal})
