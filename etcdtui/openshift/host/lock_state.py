"""Lock file on a host.

``DIRECTORY/lock`` has one line of JSON that starts with the run's ID and is written once. Its modification
time is the last refresh. All times are by the host's clock.
"""

from __future__ import annotations

import json
import re

from etcdtui.model.cluster.lock import Lock
from etcdtui.openshift.json_values import text_at
from etcdtui.text import sanitize

RUN_ID_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}\Z")

_LOCK_LINE_PATTERN = re.compile(r"\s*(\d{1,12}) (\d{1,12}) ?(.*)\Z", re.DOTALL)
_MAX_VALUE_CHARS = 200


def format_lock_json_tail(who: str, title: str, cluster: str, broke: str = "") -> str:
    """Return the end of the lock's JSON. The host writes its start, with the run's ID and the time."""
    fields = {"who": who, "procedure": title, "cluster": cluster, "broke": broke}
    sanitized = {key: sanitize(value, _MAX_VALUE_CHARS) for key, value in fields.items()}
    return json.dumps(sanitized).removeprefix("{")


def parse_lock(line: str) -> Lock | None:
    """Parse the output of the shell function ``stamp``. Return None if it is empty.

    An unreadable lock file still counts as a lock.
    """
    match = _LOCK_LINE_PATTERN.match(line)
    if match is None:
        return None
    now, modified = int(match[1]), int(match[2])
    seconds_since_refresh = float(max(0, now - modified))
    try:
        owner = json.loads(match[3])
        run, since = owner["run"], owner["since"]
        if not RUN_ID_PATTERN.match(run):
            raise ValueError(run)
        created = float(since)
    except (ValueError, KeyError, TypeError):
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
    return Lock(run, who, title, cluster, max(0.0, now - created), seconds_since_refresh, broke)
