"""Parses single lines of etcdctl's default and table output, up to etcd 3.6."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.model.cluster.etcd_versions import reports_wrong_quota
from etcdtui.model.sources.pasted_output import OutputKind, PastedEndpoint

EndpointLine = tuple[OutputKind, PastedEndpoint]

_MEMBER_COLUMNS = ("ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER")
_HEALTH_COLUMNS = ("ENDPOINT", "HEALTH", "TOOK", "ERROR")
_RAFT_COLUMNS = ("IS LEADER", "IS LEARNER", "RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX", "ERRORS")
_SIZE_COLUMNS = ("DB SIZE", "IN USE", "PERCENTAGE NOT IN USE", "QUOTA")
_STATUS_COLUMNS = ("ENDPOINT", "ID", "VERSION")
# For a row without its header. The forms of the cells tell them apart.
_LAYOUTS = (
    _MEMBER_COLUMNS,
    _HEALTH_COLUMNS,
    (*_STATUS_COLUMNS, "DB SIZE", *_RAFT_COLUMNS),  # 3.4 and 3.5
    (*_STATUS_COLUMNS, "STORAGE VERSION", *_SIZE_COLUMNS, *_RAFT_COLUMNS),  # 3.6
    (*_STATUS_COLUMNS, "DB SIZE", "IS LEADER", "RAFT TERM", "RAFT INDEX"),  # before 3.4
)
_MIN_CELLS_WITHOUT_HEADER = 4
_NO_REASON = "no reason given"
_UNITS = ("B", "kB", "MB", "GB", "TB")
_CELL_PATTERNS = {
    "ENDPOINT": r"\S*[:.]\S+|<\S+>",
    "ID": r"[\w*.<>…-]{1,32}",  # People mask IDs too.
    "STATUS": "[A-Za-z][A-Za-z -]{0,20}",  # People edit it.
    "VERSION": r"\d\.\d\S{0,30}",
    "STORAGE VERSION": r"(?:\d\.\d\S{0,30})?",
    **dict.fromkeys(("HEALTH", "IS LEADER", "IS LEARNER"), "true|false"),
    **dict.fromkeys(("RAFT TERM", "RAFT INDEX", "RAFT APPLIED INDEX"), "[0-9]{1,20}"),
    **dict.fromkeys(("DB SIZE", "IN USE", "QUOTA"), rf"([0-9]{{1,4}}(?:\.[0-9]+)?) ?({'|'.join(_UNITS)})"),
}
_HEALTH_PATTERN = re.compile(
    r"(\S+) is (?:healthy: successfully committed proposal(?:: took ?= ?(\S*).*)?"
    r"|(unhealthy):(?: failed to (?:commit proposal|connect):)? ?(.*))"
)
_STATUS_FAILURE_PATTERN = re.compile(r"Failed to get the status of endpoint (\S+) \((.*?)\)?")
_DOWNGRADE_CELLS_PATTERN = re.compile(r",? ?[\d.]*, (?:true|false)$")


def is_table_header(cells: Sequence[str]) -> bool:
    return tuple(cells[:2]) in {layout[:2] for layout in _LAYOUTS}


def parse_plain_line(line: str) -> EndpointLine | None:
    if match := _HEALTH_PATTERN.fullmatch(line):
        took = parse_go_duration(match[2] or "")
        return OutputKind.HEALTH, convert_health_check(match[1], not match[3], took, match[4] or "")
    if match := _STATUS_FAILURE_PATTERN.fullmatch(line):
        return OutputKind.STATUS, PastedEndpoint((match[1],), status_failure=match[2] or _NO_REASON)
    return parse_cells(re.split(",(?: |$)", line), ())


def parse_cells(cells: Sequence[str], header: Sequence[str]) -> EndpointLine | None:
    """Parse a row, whose last cells may be missing. Without a ``header``, try those of each version."""
    if header:
        return _convert_row(dict(zip(header, cells, strict=False))) if len(cells) <= len(header) else None
    for layout in _LAYOUTS if len(cells) >= _MIN_CELLS_WITHOUT_HEADER else ():
        row = dict(zip(layout, cells, strict=False))
        if "ERRORS" in row:  # They are separated like the cells.
            row["ERRORS"] = _DOWNGRADE_CELLS_PATTERN.sub("", ", ".join(cells[len(layout) - 1 :]))
        if parsed := _convert_row(row):
            return parsed
    return None


def convert_health_check(url: str, is_healthy: bool, took: float | None, error: str) -> PastedEndpoint:
    endpoint = PastedEndpoint((url,), took=took)
    if "not supported for learner" in error:
        return replace(endpoint, is_learner=True)
    # etcdctl looks for alarms only after its read has succeeded.
    if error.startswith(("Active Alarm", "Unable to fetch the alarm list")):
        return replace(endpoint, health_failure="", errors=error)
    return replace(endpoint, health_failure="" if is_healthy else error or _NO_REASON)


def is_cut_off_alarm(health_failure: str) -> bool:
    """Return whether the reason may be an alarm, for which etcdctl calls a working member unhealthy."""
    return health_failure == _NO_REASON or "Active Alarm".startswith(health_failure)


def _convert_row(row: Mapping[str, str]) -> EndpointLine | None:
    if not all(re.fullmatch(_CELL_PATTERNS.get(column, ".*"), cell) for column, cell in row.items()):
        return None
    if row.keys() >= {"ENDPOINT", "HEALTH"}:
        took, error = parse_go_duration(row.get("TOOK", "")), row.get("ERROR", "")
        return OutputKind.HEALTH, convert_health_check(row["ENDPOINT"], row["HEALTH"] == "true", took, error)
    hex_id = row["ID"] if re.fullmatch("[0-9a-f]{1,16}", row.get("ID", "")) else None
    is_learner = _parse_flag(row.get("IS LEARNER"))
    if row.keys() >= {"STATUS", "NAME"}:
        urls = tuple(re.findall(r"[^\s,]+", row.get("CLIENT ADDRS") or row.get("PEER ADDRS", "")))
        status = row["STATUS"]
        member = PastedEndpoint(
            urls, hex_id, row["NAME"] or None, status != "unstarted", is_learner=is_learner
        )
        if status in ("started", "unstarted"):
            return OutputKind.MEMBERS, member
        is_member = hex_id and "://" in row.get("PEER ADDRS", "")
        return (OutputKind.MEMBERS, replace(member, unknown_status=status)) if is_member else None
    if not row.keys() >= {"ENDPOINT", "VERSION"}:
        return None
    numbers = {column: int(row[column]) for column in _RAFT_COLUMNS[2:5] if column in row}
    return OutputKind.STATUS, PastedEndpoint(
        (row["ENDPOINT"],),
        hex_id,
        is_learner=is_learner,
        is_leader=_parse_flag(row.get("IS LEADER")),
        status_failure="",
        errors=row.get("ERRORS"),
        version=row["VERSION"],
        db_size=_parse_size(row.get("DB SIZE", "")),
        db_in_use=_parse_size(row.get("IN USE", "")),
        quota=None if reports_wrong_quota(row["VERSION"]) else _parse_size(row.get("QUOTA", "")),
        raft_term=numbers.get("RAFT TERM"),
        raft_index=numbers.get("RAFT INDEX"),
        raft_applied=numbers.get("RAFT APPLIED INDEX"),
    )


def _parse_flag(cell: str | None) -> bool | None:
    return None if cell is None else cell == "true"


def _parse_size(cell: str) -> int | None:
    """A server that is older than its etcdctl gives "0 B" for what it does not report."""
    match = re.fullmatch(_CELL_PATTERNS["DB SIZE"], cell)
    return (round(float(match[1]) * 1000 ** _UNITS.index(match[2])) or None) if match else None
