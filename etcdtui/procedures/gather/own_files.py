"""The files of an archive that a must-gather does not have: findings, evidence, runs and graphs. No I/O."""

import csv
import io
import time
from collections.abc import Iterable, Iterator
from typing import Any

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.measurements.history import MetricHistory
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.host_evidence_text import format_observations
from etcdtui.model.sources.evidence_rows import lay_out_evidence
from etcdtui.monitoring.command_log import CommandRecord
from etcdtui.monitoring.gather.collection import Collection
from etcdtui.monitoring.gather.typed_json import to_json
from etcdtui.openshift.must_gather.written_layout import make_file_name
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.reports.findings_json import finding_to_json, step_to_json
from etcdtui.procedures.reports.run_steps import list_step_results
from etcdtui.procedures.reports.run_text import format_raw_records, format_run_details
from etcdtui.text import sanitize

MAX_RUN_AGE_SECONDS = 7 * 86400.0
MAX_RUNS = 20  # the newest ones


def describe_view(view: ClusterView) -> Collection:
    return Collection(
        {"etcdtui/findings.json": _format_findings(view), "etcdtui/graphs.csv": _format_graphs(view)}
    )


def describe_hosts(view: ClusterView) -> Collection:
    files: dict[str, Any] = {
        "etcdtui/diagnosis.txt": "".join(f"{line}\n" for line in _format_diagnoses(view))
    }
    for node in assess_cluster(view).nodes:
        probe = None if node.member_id is None else view.probes.get(node.member_id)
        if node.host is not None:
            files[f"etcdtui/hosts/{make_file_name(node.host.name)}.yaml"] = {
                "host": to_json(node.host, HostView, str),
                "probe": to_json(probe, MemberProbeResult, str),
            }
    return Collection(files)


def describe_commands(commands: Iterable[CommandRecord]) -> Collection:
    return Collection({"etcdtui/commands.txt": "".join(f"{_format_command(line)}\n" for line in commands)})


def format_runs(runs: Iterable[RunRecord], now: float) -> str:
    """Return the recent runs with their raw records. ``runs`` has the newest first."""
    lines: list[str] = []
    for run in reversed([run for run in runs if now - run.updated_at <= MAX_RUN_AGE_SECONDS][:MAX_RUNS]):
        lines += (*format_run_details(run), "", *format_raw_records(run, list_step_results(run)), "")
    return "\n".join(lines)


def _format_command(command: CommandRecord) -> str:
    if command.seconds is None:
        result = "still running"
    else:
        code = "no exit code" if command.status is None else f"exit {command.status}"
        result = f"{code} after {command.seconds:.1f} s"
    times = f", {command.repeat_count} times" if command.repeat_count > 1 else ""
    error = f": {sanitize(command.error)}" if command.error else ""
    prefix = f"{_format_time(command.at)}  {sanitize(command.host, 60)} $ {sanitize(command.title, 2000)}"
    return f"{prefix}  [{result}{times}{error}]"


def _format_time(at: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(at))


def _format_findings(view: ClusterView) -> dict[str, Any]:
    assessment = assess_cluster(view)
    return {
        "cluster": view.storage_name,
        "at": view.now,
        "verdict": assessment.health.level.json_value,
        "headline": assessment.headline[0],
        "sentence": assessment.health.summary,
        "next_steps": [step_to_json(step) for step in assessment.next_steps],
        "findings": [finding_to_json(finding) for finding in assessment.findings],
    }


def _format_diagnoses(view: ClusterView) -> Iterator[str]:
    assessment = assess_cluster(view)
    for row in assessment.health.members:
        if (probe := view.probes.get(row.member.id)) is None:
            yield f"{row.member.label} was not probed."
        else:
            diagnosis = assessment.diagnose(row.member.id, probe)
            yield f"{diagnosis.headline} ({diagnosis.confidence})"
            yield from (
                f"    {cells.label}{cells.value}{cells.limit}"
                for cells in lay_out_evidence(diagnosis.evidence)
            )
            observations = format_observations(diagnosis.host_observations)
            yield from (f"    {topic:<14}{line}" for topic, line in observations)
        yield ""


def _format_graphs(view: ClusterView) -> str:
    """Return one row for each point. Latencies are in seconds, and ``inf`` is a read that failed."""
    histories: list[tuple[str, MetricHistory | None]] = [("etcdtui", view.history)]
    histories += [("prometheus", reading.value) for reading in view.prometheus.history_by_span.values()]
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\n")
    writer.writerow(("source", "metric", "member", "time", "value"))
    for source, history in histories:
        for (metric, member), series in sorted(history.series.items()) if history else ():
            name = sanitize(member).lstrip("=+-@")  # A spreadsheet would take it for a formula.
            writer.writerows(
                (source, metric, name, _format_time(at), f"{value:.9g}") for at, value in series.points
            )
    return output.getvalue()
