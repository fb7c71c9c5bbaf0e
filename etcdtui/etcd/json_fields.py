"""JSON parsers shared by etcd's gateway and ``etcdctl -w json``.

Both have the same field names. 64-bit numbers are strings in one and numbers in the other. Fields that are
zero, false or empty are omitted. Invalid values raise UnexpectedOutput.

msgspec is not used, because its import would delay the first verdict.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from etcdtui.errors import UnexpectedOutput
from etcdtui.model.cluster.etcd_versions import reports_wrong_quota
from etcdtui.model.membership.members import EndpointStatus, Member, MemberList
from etcdtui.text import sanitize

_UINT64_LIMIT = 1 << 64
_ALARM_NAMES = {0: "NONE", 1: "NOSPACE", 2: "CORRUPT"}


@dataclass(frozen=True, slots=True)
class MemberAlarm:
    """An alarm raised by one member, NOSPACE or CORRUPT. It blocks writes to the whole cluster."""

    member_id: int
    kind: str


def parse_json(text: str | bytes, request_name: str) -> Any:
    """Parse the JSON response to ``request_name``. Raises UnexpectedOutput if it is invalid."""
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as exc:
        decoded = text if isinstance(text, str) else text.decode("utf-8", "replace")
        detail = f"it begins with {sanitize(decoded.strip(), 80)!r}" if decoded.strip() else "it is empty"
        raise UnexpectedOutput(f"The response to {request_name} is not JSON: {detail}.") from exc


def require_object(value: Any, label: str) -> Mapping[str, Any]:
    """Return ``value``, which must be a JSON object."""
    if not isinstance(value, dict):
        raise UnexpectedOutput(f"{label} is {_describe_json_type(value)}, but an object was expected.")
    return value


def require_list(value: Any, label: str) -> Sequence[Any]:
    """Return ``value``, which must be a JSON list. A missing field counts as an empty list."""
    if value is None:
        return ()
    if not isinstance(value, list):
        raise UnexpectedOutput(f"{label} is {_describe_json_type(value)}, but a list was expected.")
    return value


def parse_uint64(value: Any, label: str) -> int:
    """Parse a 64-bit number written as a number or a string. A missing field counts as zero."""
    if value is None:
        return 0
    if isinstance(value, str) and len(value) <= 20 and value.isascii() and value.isdigit():
        value = int(value)
    if isinstance(value, bool) or not isinstance(value, int) or not 0 <= value < _UINT64_LIMIT:
        raise UnexpectedOutput(f"{label} is {sanitize(str(value)[:80], 60)!r}, but a number was expected.")
    return value


def require_string(value: Any, label: str) -> str:
    """Return ``value``, which must be a string. A missing field counts as an empty string."""
    if value is None:
        return ""
    if not isinstance(value, str):
        raise UnexpectedOutput(f"{label} is {_describe_json_type(value)}, but a string was expected.")
    return value


def require_strings(value: Any, label: str) -> tuple[str, ...]:
    return tuple(require_string(item, label) for item in require_list(value, label))


def require_bool(value: Any, label: str) -> bool:
    if value is None:
        return False
    if not isinstance(value, bool):
        raise UnexpectedOutput(f"{label} is {_describe_json_type(value)}, but true or false was expected.")
    return value


def parse_member(value: Any) -> Member:
    """Parse an entry of a member list."""
    entry = require_object(value, "An entry of the member list")
    return Member(
        id=parse_uint64(entry.get("ID"), "The ID of a member"),
        name=require_string(entry.get("name"), "The name of a member"),
        peer_urls=require_strings(entry.get("peerURLs"), "peerURLs"),
        # 3.4 and 3.5 rename this key with --hex.
        client_urls=require_strings(entry.get("clientURLs", entry.get("clientURLS")), "clientURLs"),
        learner=require_bool(entry.get("isLearner"), "isLearner"),
    )


def parse_member_list(value: Any) -> MemberList:
    """Parse a member list. An empty list is invalid, because it must include the member that sent it."""
    response = require_object(value, "The member list")
    header = require_object(response.get("header") or {}, "The header of the member list")
    members = tuple(parse_member(item) for item in require_list(response.get("members"), "members"))
    if not members:
        raise UnexpectedOutput("The member list has no members.")
    return MemberList(
        cluster_id=parse_uint64(header.get("cluster_id"), "cluster_id"),
        members=members,
        reported_by=parse_uint64(header.get("member_id"), "member_id"),
    )


def parse_endpoint_status(value: Any) -> EndpointStatus:
    """Parse the status that a member reports about itself."""
    response = require_object(value, "The status")
    header = require_object(response.get("header"), "The header of the status")
    version = require_string(response.get("version"), "version")
    member_id = parse_uint64(header.get("member_id"), "member_id")
    if not member_id or not version:
        raise UnexpectedOutput("The status is missing the member ID or the version.")
    size = parse_uint64(response.get("dbSize"), "dbSize")
    quota = parse_uint64(response.get("dbSizeQuota"), "dbSizeQuota")
    is_quota_known = quota > 0 and not reports_wrong_quota(version)
    return EndpointStatus(
        cluster_id=parse_uint64(header.get("cluster_id"), "cluster_id"),
        member_id=member_id,
        version=version,
        db_size=size,
        db_in_use=parse_uint64(response.get("dbSizeInUse"), "dbSizeInUse"),
        leader_id=parse_uint64(response.get("leader"), "leader"),
        raft_term=parse_uint64(response.get("raftTerm"), "raftTerm"),
        raft_index=parse_uint64(response.get("raftIndex"), "raftIndex"),
        raft_applied=parse_uint64(response.get("raftAppliedIndex"), "raftAppliedIndex"),
        revision=parse_uint64(header.get("revision"), "revision"),
        learner=require_bool(response.get("isLearner"), "isLearner"),
        errors=tuple(
            error.strip() for error in require_strings(response.get("errors"), "errors") if error.strip()
        ),
        quota=quota if is_quota_known else None,
    )


def parse_alarms(value: Any) -> tuple[MemberAlarm, ...]:
    """Parse the active alarms. The gateway gives their kinds as names, and etcdctl as numbers."""
    response = require_object(value, "The alarm list")
    return tuple(_parse_alarm(item) for item in require_list(response.get("alarms"), "alarms"))


def _parse_alarm(value: Any) -> MemberAlarm:
    entry = require_object(value, "An alarm")
    kind = entry.get("alarm")
    if not isinstance(kind, str):
        code = parse_uint64(kind, "The kind of an alarm")
        kind = _ALARM_NAMES.get(code, f"alarm {code}")
    return MemberAlarm(parse_uint64(entry.get("memberID"), "memberID"), kind)


def _describe_json_type(value: Any) -> str:
    if value is None:
        return "missing"
    names = {bool: "a boolean", int: "a number", float: "a number", str: "a string", list: "a list"}
    return names.get(type(value), "an object")
