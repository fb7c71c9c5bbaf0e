"""Format runs as lines for people, as ``etcdtui journal`` prints them. Untrusted text is sanitised."""

import json
import shlex
import time
from collections.abc import Iterator, Sequence

from etcdtui.advice_text import Advice
from etcdtui.guidance.step_text import list_step_details
from etcdtui.procedures.engine.procedure import ALREADY_DONE_FACT
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_steps import StepResult, describe_incompleteness, list_step_results
from etcdtui.text import format_count, format_short_duration, sanitize, sanitize_lines

DETAIL_INDENT = " " * 10  # of the commands and the message below a step


def format_journal(
    journal: Journal,
    run_id: str | None,
    *,
    cluster: str | None = None,
    as_json: bool = False,
    raw: bool = False,
) -> Iterator[str]:
    """Yield a line for each run, newest first, or the details of the run ``run_id``.

    With ``as_json``, yield every entry of their records instead. With ``raw``, yield the entries of that run
    as text. Raises JournalError.
    """
    if run_id:
        runs = [journal.read_run(run_id)]
    else:
        runs = [
            run
            for run in journal.list_outlines()
            if cluster is None or cluster in (run.recorded_cluster, *journal.read_assigned_clusters(run))
        ]
    if not runs and not as_json:
        yield f"The journal in {journal.directory} is empty."
    cluster_width = max([len("CLUSTER"), *(len(sanitize(run.cluster, 24)) for run in runs)])
    if runs and not as_json and not run_id:
        yield f"{'STARTED':<19}  {'STATE':<11}  {'CLUSTER':<{cluster_width}}  TITLE AND ID"
    for run in runs:
        if as_json:
            yield from (_format_entry_as_json(run, entry) for entry in journal.read_run(run.id).entries)
        elif run_id and raw:
            yield from (*_format_heading(run), *format_raw_records(run, list_step_results(run)))
        elif run_id:
            yield from format_run_details(run)
            yield from ("", f"  Next step: {describe_next_step(run)}")
        else:
            yield format_run_summary(run, cluster_width)


def format_run_summary(run: RunRecord, cluster_width: int = 0) -> str:
    """Format a run on one line: its start, state, cluster and title, and why it was abandoned, if it was."""
    state = describe_run_state(run)
    reason = f"  “{sanitize(run.abandon_reason, 200)}”" if state == "abandoned" else ""
    return (
        f"{_format_time(run.first_started_at, date=True)}  {state:<11}  "
        f"{sanitize(run.cluster, 24):<{cluster_width}}  "
        f"{sanitize(run.title, 60)}  {run.id}{reason}"
    )


def format_run_details(run: RunRecord, *, read_only: bool = False) -> list[str]:
    """Format a run: its title, who ran it, the changes that remain, and the steps of its plan.

    Pass ``read_only`` for a screen that cannot undo the run.
    """
    lines = _format_heading(run)
    lines += [f"  {line}" for line in (*list_interruptions(run), *format_changes(run, read_only=read_only))]
    steps = list_step_results(run)
    if steps:
        lines += ["", _format_columns("STEP", "STARTED", "TOOK", "RESULT", "TITLE")]
    is_alive = run.is_alive
    for step in steps:
        lines += [
            line for result in (step, *step.reached_parts) for line in _format_step(result, is_alive=is_alive)
        ]
    return lines


def describe_next_step(run: RunRecord) -> str:
    """The journal is read without a cluster, so nothing is known of its hosts."""
    from etcdtui.procedures.run_outcome import choose_step_after_run, read_run_end

    step = choose_step_after_run(read_run_end(run), None)
    return sanitize(Advice(step.message, *list_step_details(step, step.message)), 2000)


def _format_heading(run: RunRecord) -> list[str]:
    state = describe_run_state(run)
    reason = run.abandon_reason if state == "abandoned" else run.last_message
    if incomplete := describe_incompleteness(run):
        state = f"{state}, {incomplete}"
    state_text = f"{state}: {sanitize(reason, 2000)}" if reason else state
    return [f"{sanitize(run.title)}  [{run.id}]", f"  {describe_origin(run)}", f"  {state_text}"]


def describe_origin(run: RunRecord) -> str:
    """Describe the run's cluster, and when, by whom and with which version it was started or taken over."""
    who = f"{run.who.user}@{run.who.host}, process {run.who.pid}"
    verb = "taken over" if any(entry.kind == "takeover" for entry in run.entries) else "started"
    return (
        f"cluster {sanitize(run.cluster_label)}, {verb} {_format_time(run.started_at, date=True)} by "
        f"{sanitize(who)}, etcdtui {sanitize(run.version)}"
    )


def list_interruptions(run: RunRecord) -> list[str]:
    """List when the run was resumed, and any other gap in its record that belongs to no step."""
    lines = [
        f"{_describe_resumption(entry)} at {_format_time(entry.at, date=True)}"
        for entry in run.entries
        if entry.kind == "resumed"
    ]
    lines += [
        sanitize(entry.get_text("sentence"), 1000)
        for entry in run.entries
        if entry.kind in {"trouble", "lock broken", "takeover"} and not entry.step
    ]
    if run.unreadable_lines:
        lines.append(f"({format_count(run.unreadable_lines, 'line')} of the record could not be read)")
    return lines


def _describe_resumption(entry: JournalEntry) -> str:
    return f"resumed by {sanitize(entry.get_text('user'))}@{sanitize(entry.get_text('host'))}"


def format_changes(run: RunRecord, *, read_only: bool) -> list[str]:
    """Format the changes that a restore left behind, and how to undo them."""
    from etcdtui.procedures.restore import change_report

    return [sanitize(line, 1000) for line in change_report.format_change_report(run, read_only=read_only)]


def _format_columns(number: str, started: str, duration: str, result: str, title: str) -> str:
    return f"  {number:<4}  {started:<8}  {duration:>11}  {result:<10}  {title}"


def _format_step(step: StepResult, *, is_alive: bool) -> list[str]:
    """Format a step's row, followed by its commands and its message."""
    started = "" if step.started_at is None else _format_time(step.started_at)
    duration = "" if step.started_at is None else format_short_duration(step.seconds, "s")
    result = step.describe_state(is_run_alive=is_alive)
    details = [
        *(f"on {host} $ {command}" for host, command in step.commands),
        *(f"| {line}" for line in step.output),
        step.summary,
    ]
    row = _format_columns(step.number, started, duration, result, step.title)
    return [row, *(f"{DETAIL_INDENT}{line}" for line in details if line)]


def format_raw_records(run: RunRecord, steps: Sequence[StepResult]) -> list[str]:
    """Format every entry of the record, with the numbers that ``steps`` have in the plan."""
    numbers = {result.key: result.number for step in steps for result in step.parts or (step,)}
    return [line for entry in run.entries for line in _format_entry(entry, numbers.get(entry.step, ""))]


def _format_entry(entry: JournalEntry, number: str) -> list[str]:
    """Format one journal entry as lines that start with its time and the number of its step."""
    step_prefix = f"{number:<4}  "
    prefix = f"  {_format_time(entry.at)}  {step_prefix}"
    facts = entry.facts
    match entry.kind:
        case "header":
            return []
        case "resumed":
            return [f"{prefix}{_describe_resumption(entry)}"]
        case "state":
            message = entry.get_text("sentence")
            is_already_done = entry.step_facts.get(ALREADY_DONE_FACT) is True
            state = "skipped" if is_already_done else entry.get_text("state")
            details = f": {sanitize(message, 1000)}" if message else ""
            return [f"{prefix}{state}{details}"]
        case "answer":
            text = entry.get_text("text")
            typed = f" “{sanitize(text)}”" if text else ""
            return [f"{prefix}answered: {entry.get_text('choice')}{typed}"]
        case "accepted":
            return [f"{prefix}accepted: {sanitize(json.dumps(facts.get('values')), 1000)}"]
        case "verdict":
            answer = "yes" if facts.get("allowed") else "no"
            return [
                f"{prefix}{entry.get_text('check')}: {answer}: {sanitize(entry.get_text('reason'), 1000)}"
            ]
        case "command":
            argv = facts.get("argv")
            args = [str(arg) for arg in argv] if isinstance(argv, list) else []
            return [f"{prefix}on {sanitize(entry.get_text('host'))} $ {sanitize(shlex.join(args), 1000)}"]
        case "ended":
            output = [
                line
                for key in ("stdout", "stderr")
                for line in sanitize_lines(entry.get_text(key))
                if line.strip()
            ]
            status = facts.get("status")
            return [f"{prefix}ended with exit code {status}", *(f"      | {line}" for line in output)]
        case "attempt":
            return [f"{prefix}attempt {facts.get('number')}"]
        case "abandoned":
            return [f"{prefix}abandoned: {sanitize(entry.get_text('reason'))}"]
        case "inherited":
            return [f"{prefix}replaced the lock of a restore that had changed the cluster"]
        case "watched":
            details = sanitize(json.dumps(facts.get("facts")), 1000)
            return [f"{prefix}seen on {sanitize(entry.get_text('subject'))}: {details}"]
        case "releasing":
            return [f"{prefix}resuming the {sanitize(entry.get_text('pool'))} pool"]
        case "tidied":
            return [f"{prefix}the records of its commands were removed from the hosts"]
        case "finished":
            return [f"{prefix}{entry.get_text('ending')}: {sanitize(entry.get_text('sentence'), 2000)}"]
        case "error":
            return [
                f"{prefix}error",
                *(f"      | {line}" for line in sanitize_lines(entry.get_text("traceback"))),
            ]
        case "trouble":
            return [f"{prefix}{sanitize(entry.get_text('sentence'))}"]
        case "lock broken" | "takeover":
            return [f"{prefix}{sanitize(entry.get_text('sentence'), 1000)}"]
        case other:
            return [f"{prefix}{sanitize(other)}"]


def _format_time(timestamp: float, *, date: bool = False) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S" if date else "%H:%M:%S", time.localtime(timestamp))


def describe_run_state(run: RunRecord) -> str:
    """Return "running", "abandoned", "interrupted", or how the run ended."""
    if run.is_alive:
        return "running"
    if run.abandon_reason:
        return "abandoned"
    return run.ending.value if run.ending else "interrupted"


def _format_entry_as_json(run: RunRecord, entry: JournalEntry) -> str:
    line = {"run": entry.run, "at": entry.at, "kind": entry.kind, "step": entry.step, **entry.facts}
    line.setdefault("cluster", run.cluster)
    return json.dumps(line)
