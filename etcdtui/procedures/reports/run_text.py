"""Format runs as lines for people, as ``etcdtui journal`` prints them. Untrusted text is sanitised."""

from __future__ import annotations

import json
import shlex
import time
from collections.abc import Iterator

from etcdtui.procedures.engine.history import facts_of
from etcdtui.procedures.engine.procedure import FOUND_DONE
from etcdtui.procedures.journal.former_fields import add_former_fields
from etcdtui.procedures.journal.reader import SCHEMA, Entry, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.text import clean, clean_lines, counted


def lines(
    journal: Journal, run_id: str | None, *, cluster: str | None = None, as_json: bool = False
) -> Iterator[str]:
    """Yield a line for each run, newest first, or the details of the run ``run_id``.

    With ``as_json``, yield every entry of their records instead. Raises JournalError.
    """
    if run_id:
        runs = [journal.read(run_id)]
    else:
        runs = [
            run
            for run in journal.runs()
            if cluster in (None, run.recorded_cluster, *journal.read_assigned(run))
        ]
    if not runs and not as_json:
        yield f"The journal in {journal.directory} is empty."
    wide = max([len("CLUSTER"), *(len(clean(run.cluster, 24)) for run in runs)])
    if runs and not as_json and not run_id:
        yield f"{'STARTED':<19}  {'STATE':<11}  {'CLUSTER':<{wide}}  TITLE AND ID"
    for run in runs:
        if as_json:
            yield from (_as_json(run, entry) for entry in run.entries)
        elif run_id:
            yield from in_full(run)
        else:
            yield in_a_line(run, wide)


def in_a_line(run: RunRecord, wide: int = 0) -> str:
    """Format a run on one line: its start, state, cluster and title, and why it was abandoned, if it was."""
    ended = how(run)
    why = f"  “{clean(run.abandoned, 200)}”" if ended == "abandoned" else ""
    return (
        f"{_clock(run.began, date=True)}  {ended:<11}  {clean(run.cluster, 24):<{wide}}  "
        f"{clean(run.title, 60)}  {run.id}{why}"
    )


def in_full(run: RunRecord, *, read_only: bool = False) -> list[str]:
    """Format a run in full: its title, who ran it, the changes that remain, and every entry.

    Pass ``read_only`` for a screen that cannot undo the run.
    """
    from etcdtui.procedures.restore import change_report

    who = f"{run.who.user}@{run.who.host}, process {run.who.pid}"
    ended = how(run)
    why = run.abandoned if ended == "abandoned" else run.sentence
    lines = [
        f"{clean(run.title)}  [{run.id}]",
        f"  cluster {clean(run.cluster)}, started {_clock(run.began, date=True)} by {clean(who)}, "
        f"etcdtui {clean(run.version)}",
        f"  {ended}{': ' + clean(why, 2000) if why else ''}",
    ]
    lines += [f"  {clean(line, 1000)}" for line in change_report.lines(run, read_only=read_only)]
    lines += [f"  {n}. {clean(step.title)}" for n, step in enumerate(run.steps, 1)]
    lines += [text for entry in run.entries for text in _printed(run, entry)]
    if run.torn:
        lines.append(f"  ({counted(run.torn, 'line')} of the record could not be read)")
    return lines


def _printed(run: RunRecord, entry: Entry) -> list[str]:
    number = run.number(entry.step)
    step_prefix = f"{number}. " if number else ""
    head = f"  {_clock(entry.at)}  {step_prefix}"
    facts = entry.facts
    match entry.kind:
        case "header":
            return []
        case "resumed":
            return [f"{head}resumed by {clean(entry.text('user'))}@{clean(entry.text('host'))}"]
        case "state":
            sentence = entry.text("sentence")
            state = "skipped" if facts_of(entry).get(FOUND_DONE) is True else entry.text("state")
            return [f"{head}{state}{': ' + clean(sentence, 1000) if sentence else ''}"]
        case "answer":
            text = entry.text("text")
            typed = f" “{clean(text)}”" if text else ""
            return [f"{head}answered: {entry.text('choice')}{typed}"]
        case "verdict":
            answer = "yes" if facts.get("allowed") else "no"
            return [f"{head}{entry.text('check')}: {answer}: {clean(entry.text('reason'), 1000)}"]
        case "command":
            argv = facts.get("argv")
            words_ = [str(word) for word in argv] if isinstance(argv, list) else []
            return [f"{head}on {clean(entry.text('host'))} $ {clean(shlex.join(words_), 1000)}"]
        case "ended":
            output = [
                line for key in ("stdout", "stderr") for line in clean_lines(entry.text(key)) if line.strip()
            ]
            status = facts.get("status")
            return [f"{head}ended with exit code {status}", *(f"      | {line}" for line in output)]
        case "attempt":
            return [f"{head}attempt {facts.get('number')}"]
        case "abandoned":
            return [f"{head}abandoned: {clean(entry.text('reason'))}"]
        case "tidied":
            return [f"{head}the records of its commands were removed from the hosts"]
        case "finished":
            return [f"{head}{entry.text('ending')}: {clean(entry.text('sentence'), 2000)}"]
        case "error":
            return [f"{head}error", *(f"      | {line}" for line in clean_lines(entry.text("traceback")))]
        case "trouble":
            return [f"{head}{clean(entry.text('sentence'))}"]
        case "lock broken":
            return [f"{head}{clean(entry.text('sentence'), 1000)}"]
        case other:
            return [f"{head}{clean(other)}"]


def _clock(at: float, *, date: bool = False) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S" if date else "%H:%M:%S", time.localtime(at))


def how(run: RunRecord) -> str:
    """Return "running", "abandoned", "interrupted", or how the run ended."""
    if run.alive:
        return "running"
    if run.abandoned:
        return "abandoned"
    return run.ending.value if run.ending else "interrupted"


def _as_json(run: RunRecord, entry: Entry) -> str:
    line = {"run": entry.run, "at": entry.at, "kind": entry.kind, "step": entry.step, **entry.facts}
    if entry.kind == "header" and run.schema == SCHEMA:
        line["parameters"] = add_former_fields(run.kind, run.parameters)
    return json.dumps(line)
