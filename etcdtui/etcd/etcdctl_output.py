"""Parse the output of etcdctl into model objects."""

from dataclasses import dataclass

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_fields
from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.etcd.json_fields import MemberAlarm
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.text import sanitize


@dataclass(frozen=True, slots=True)
class EndpointHealth:
    """An entry of ``endpoint health``.

    ``took`` is in seconds and includes the TCP and TLS handshakes, so it is not a latency.
    """

    endpoint: str
    healthy: bool
    took: float | None = None
    error: str = ""


@dataclass(frozen=True, slots=True)
class EndpointHash:
    """The hash of one member's keys, with its revision and the last compacted revision.

    Two hashes are comparable only if both revisions are equal.
    """

    endpoint: str
    hash: int
    revision: int
    compacted: int = -1


def parse_member_list(output: str) -> MemberList:
    """Parse ``member list -w json``. Raises UnexpectedOutput, like every parser in this module."""
    return json_fields.parse_member_list(json_fields.parse_json(output, "etcdctl member list"))


def parse_endpoint_statuses(output: str) -> dict[str, EndpointStatus]:
    """Parse ``endpoint status -w json``, keyed by endpoint. Members that did not respond are left out."""
    return dict(parse_status_entries(output))


def parse_status_entries(output: str) -> tuple[tuple[str, EndpointStatus], ...]:
    """Return each endpoint with its status. In a masked file, the endpoints are all the same."""
    entries = json_fields.require_list(
        json_fields.parse_json(output, "etcdctl endpoint status"), "The endpoint status"
    )
    statuses = []
    for item in entries:
        entry = json_fields.require_object(item, "An entry of the endpoint status")
        status = json_fields.parse_endpoint_status(entry.get("Status"))
        statuses.append((json_fields.require_string(entry.get("Endpoint"), "Endpoint"), status))
    return tuple(statuses)


def parse_endpoint_health(output: str) -> tuple[EndpointHealth, ...]:
    """Parse ``endpoint health -w json``, sorted by endpoint because etcdctl's order is random."""
    entries = json_fields.require_list(
        json_fields.parse_json(output, "etcdctl endpoint health"), "The endpoint health"
    )
    return tuple(sorted((_parse_health_entry(item) for item in entries), key=lambda health: health.endpoint))


def parse_endpoint_hashes(output: str) -> tuple[EndpointHash, ...]:
    """Parse ``endpoint hashkv -w json``."""
    entries = json_fields.require_list(
        json_fields.parse_json(output, "etcdctl endpoint hashkv"), "The endpoint hashes"
    )
    return tuple(_parse_hash_entry(item) for item in entries)


def parse_alarm_list(output: str) -> tuple[MemberAlarm, ...]:
    """Parse ``alarm list -w json``."""
    return json_fields.parse_alarms(json_fields.parse_json(output, "etcdctl alarm list"))


def _parse_health_entry(item: object) -> EndpointHealth:
    entry = json_fields.require_object(item, "An entry of the endpoint health")
    endpoint = json_fields.require_string(entry.get("endpoint"), "endpoint")
    if not endpoint or not isinstance(entry.get("health"), bool):
        raise UnexpectedOutput("An entry of the endpoint health is missing its endpoint or health field.")
    return EndpointHealth(
        endpoint,
        entry["health"],
        parse_go_duration(json_fields.require_string(entry.get("took"), "took")),
        sanitize(json_fields.require_string(entry.get("error"), "error")),
    )


def _parse_hash_entry(item: object) -> EndpointHash:
    entry = json_fields.require_object(item, "An entry of the endpoint hashes")
    hash_kv = json_fields.require_object(entry.get("HashKV"), "HashKV")
    header = json_fields.require_object(hash_kv.get("header") or {}, "The header of the hash")
    endpoint = json_fields.require_string(entry.get("Endpoint"), "Endpoint")
    key_hash = json_fields.parse_uint64(hash_kv.get("hash"), "hash")
    revision = json_fields.parse_uint64(hash_kv.get("hash_revision") or header.get("revision"), "revision")
    if hash_kv.get("compact_revision") == -1:  # never compacted
        compacted = -1
    else:
        compacted = json_fields.parse_uint64(hash_kv.get("compact_revision"), "compact")
    return EndpointHash(endpoint, key_hash, revision, compacted)
