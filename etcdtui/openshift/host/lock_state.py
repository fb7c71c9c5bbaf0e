"""Lock file on a host.

``DIRECTORY/lock`` has one line of JSON that starts with the run's ID and is written once. Its modification
time is the last refresh. All times are by the host's clock.

``lock.run`` has a line of JSON with the run's progress, and then its compressed record. ``lock.lost.ID``
stays behind when run ID is taken over.

While a repair borrows the lock, the run's own is kept as ``lock.paused``, and ``lock.run`` stays the run's.
The repair's progress is in ``lock.repair``. The repair is then the lock's owner.
"""

import json
import re
from dataclasses import replace
from functools import lru_cache
from typing import Any

from etcdtui.model.cluster.lock import MAX_VOTERS, Lock, RunProgress, RunState
from etcdtui.openshift.json_values import text_at
from etcdtui.text import sanitize

RUN_ID_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}\Z")
MAX_RECORD_BYTES = 256 * 1024
MAX_PROGRESS_BYTES = 4000  # as in locks/stamp.sh

_LOCK_LINE_PATTERN = re.compile(r"\s*(\d{1,12}) (\d{1,12}) ?(.*)\Z", re.DOTALL)
_MAX_VALUE_CHARS = 200
_MAX_SECONDS = 10**11


def format_lock_json_tail(who: str, title: str, cluster: str, broke: str = "", paused_run: str = "") -> str:
    """Return the end of the lock's JSON. The host writes its start, with the run's ID and the time."""
    fields = {"who": who, "procedure": title, "cluster": cluster, "broke": broke}
    if paused_run:
        fields["paused"] = paused_run
    sanitized = {key: sanitize(value, _MAX_VALUE_CHARS) for key, value in fields.items()}
    return json.dumps(sanitized).removeprefix("{")


def parse_lock(line: str) -> Lock | None:
    """Parse the output of the shell function ``stamp``. Return None if it is empty.

    An unreadable lock file still counts as a lock.
    """
    line, _, paused_line = line.partition("\t")
    match = _LOCK_LINE_PATTERN.match(line)
    if match is None:
        return None
    now, modified = int(match[1]), int(match[2])
    seconds_since_refresh = float(max(0, now - modified))
    try:
        owner, end = json.JSONDecoder().raw_decode(match[3])
        run, since = owner["run"], owner["since"]
        if not RUN_ID_PATTERN.match(run):
            raise ValueError(run)
        created = float(since)
    except ValueError, KeyError, TypeError:
        return Lock(
            run="",
            owner="",
            title="",
            cluster="",
            age=seconds_since_refresh,
            seconds_since_refresh=seconds_since_refresh,
        )
    who, title, cluster, broke = (
        sanitize(text_at(owner, key), _MAX_VALUE_CHARS) for key in ("who", "procedure", "cluster", "broke")
    )
    progress = _parse_progress(run, match[3][end:])
    age, paused = max(0.0, now - created), parse_lock(paused_line.replace("\t", " "))
    if paused and not (paused.run and paused.run == text_at(owner, "paused")):
        paused = None  # left behind when that repair's lock was broken
    return Lock(run, who, title, cluster, age, seconds_since_refresh, broke, progress=progress, paused=paused)


def format_state_mark(progress: RunProgress) -> str:
    """Return text that is in ``lock.run`` only for as long as the run stays in this state."""
    return f'"state": "{progress.state}", "state_since": {progress.state_since},'


def format_progress(run: str, progress: RunProgress) -> bytes:
    fields = {
        "run": run,
        "step": progress.step[:_MAX_VALUE_CHARS],
        "keep_off": progress.keep_off,
        "voters": progress.voters,
        "nodes": progress.nodes,
        "has_record": progress.can_be_taken_over,
        "state": progress.state,
        "state_since": progress.state_since,
        "state_seconds": int(progress.state_seconds),
        "changed": progress.changed_nodes,
    }
    return f"{json.dumps(fields)}\n".encode()


@lru_cache(maxsize=8)  # every poll of every host returns the same text
def _parse_progress(run: str, text: str) -> RunProgress:
    """An earlier version that breaks a lock leaves the progress of the previous run behind."""
    try:
        fields = json.loads(text)
        if fields["run"] != run or fields["voters"] not in range(MAX_VOTERS + 1):
            return RunProgress()
        keep_off, nodes = _parse_names(fields["keep_off"]), _parse_names(fields["nodes"])
        step = sanitize(text_at(fields, "step"), _MAX_VALUE_CHARS)
        progress = RunProgress(step, keep_off, int(fields["voters"]), nodes, fields["has_record"] is True)
    except ValueError, KeyError, TypeError, RecursionError:
        return RunProgress()
    return _add_state(progress, fields)


def _add_state(progress: RunProgress, fields: dict[str, Any]) -> RunProgress:
    """0.6.0 writes no state, and a later version may write one that is unknown here."""
    try:
        since, seconds = (
            min(max(0, int(fields[key])), _MAX_SECONDS) for key in ("state_since", "state_seconds")
        )
        return replace(
            progress,
            state=RunState(fields["state"]),
            state_since=since,
            state_seconds=float(seconds),
            changed_nodes=_parse_names(fields["changed"]),
        )
    except ValueError, KeyError, TypeError, OverflowError:
        return progress


def _parse_names(names: object) -> tuple[str, ...]:
    if not isinstance(names, list):
        raise TypeError(names)
    return tuple(sanitize(str(name), _MAX_VALUE_CHARS) for name in names[:MAX_VOTERS])
