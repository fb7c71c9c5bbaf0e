"""Lock file on a host.

``DIRECTORY/lock`` has one line of JSON that starts with the run's ID and is written once. Its modification
time is the last refresh. All times are by the host's clock.
"""

from __future__ import annotations

import json
import re

from etcdtui.model.cluster.lock import Lock
from etcdtui.openshift.json_values import text_at
from etcdtui.text import clean

RUN = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}\Z")

_STAMPED = re.compile(r"\s*(\d{1,12}) (\d{1,12}) ?(.*)\Z", re.DOTALL)
_TEXT = 200


def rest(who: str, title: str, cluster: str, broke: str = "") -> str:
    """Return the part of the lock's JSON that follows the run's ID and the time, which the host writes
    itself.
    """
    told = {"who": who, "procedure": title, "cluster": cluster, "broke": broke}
    return json.dumps({key: clean(value, _TEXT) for key, value in told.items()})[1:]


def parse_lock(stamped: str) -> Lock | None:
    """Parse the output of the shell function ``stamp``. Return None if it is empty.

    An unreadable lock file still counts as a lock.
    """
    match = _STAMPED.match(stamped)
    if match is None:
        return None
    now, changed = int(match[1]), int(match[2])
    silent = float(max(0, now - changed))
    try:
        owner = json.loads(match[3])
        run, since = owner["run"], owner["since"]
        if not RUN.match(run):
            raise ValueError(run)
        made = float(since)
    except (ValueError, KeyError, TypeError):
        return Lock("", "", "", "", silent, silent)
    who, title, cluster, broke = (
        clean(text_at(owner, k), _TEXT) for k in ("who", "procedure", "cluster", "broke")
    )
    return Lock(run, who, title, cluster, max(0.0, now - made), silent, broke)
