"""The file ``DIRECTORY/reservation`` on a host: one line of JSON that starts with the run's ID."""

import json
import re

from etcdtui.model.cluster.reservation import Reservation
from etcdtui.openshift.json_values import text_at
from etcdtui.text import sanitize

_LINE_PATTERN = re.compile(r"(\d{1,12}) (\d{1,12}) (\d{1,12}) ?(.*)\Z")
_MAX_VALUE_CHARS = 300


def format_reservation(run: str, owner: str, node: str, boot_id: str, now: float) -> str:
    """The time only gives each renewal another version."""
    return json.dumps({"run": run, "who": owner, "node": node, "boot_id": boot_id, "at": now})


def parse_reservation(line: str) -> Reservation | None:
    """Parse the host's time, and the file's time, version and text. Return None if there is no file."""
    match = _LINE_PATTERN.match(line)
    if match is None:
        return None
    try:
        fields = json.loads(match[4])
    except ValueError, RecursionError:
        fields = {}
    names = (sanitize(text_at(fields, key), _MAX_VALUE_CHARS) for key in ("run", "who", "node", "boot_id"))
    return Reservation(match[3], float(max(0, int(match[1]) - int(match[2]))), *names)
