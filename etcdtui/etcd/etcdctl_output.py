"""Parse the output of etcdctl into model objects."""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.json_shapes import Alarm
from etcdtui.model.members import EndpointStatus, MemberList
from etcdtui.text import clean

_DURATION_PART = re.compile(r"(\d{1,9}(?:\.\d{0,12})?)(ns|us|µs|μs|ms|h|m|s)")
_SECONDS = {"h": 3600.0, "m": 60.0, "s": 1.0, "ms": 1e-3, "us": 1e-6, "µs": 1e-6, "μs": 1e-6, "ns": 1e-9}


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


def member_list(output: str) -> MemberList:
    """Parse ``member list -w json``. Raises UnexpectedOutput, like every parser in this module."""
    return shapes.member_list(shapes.load(output, "etcdctl member list"))


def endpoint_statuses(output: str) -> dict[str, EndpointStatus]:
    """Parse ``endpoint status -w json``, keyed by endpoint. Members that did not respond are left out."""
    entries = shapes.rows(shapes.load(output, "etcdctl endpoint status"), "The endpoint status")
    found: dict[str, EndpointStatus] = {}
    for item in entries:
        entry = shapes.table(item, "An entry of the endpoint status")
        found[shapes.word(entry.get("Endpoint"), "Endpoint")] = shapes.endpoint_status(entry.get("Status"))
    return found


def endpoint_health(output: str) -> tuple[EndpointHealth, ...]:
    """Parse ``endpoint health -w json``, sorted by endpoint because etcdctl's order is random."""
    entries = shapes.rows(shapes.load(output, "etcdctl endpoint health"), "The endpoint health")
    return tuple(sorted((_health(item) for item in entries), key=lambda h: h.endpoint))


def endpoint_hashes(output: str) -> tuple[EndpointHash, ...]:
    """Parse ``endpoint hashkv -w json``."""
    entries = shapes.rows(shapes.load(output, "etcdctl endpoint hashkv"), "The endpoint hashes")
    return tuple(_hash(item) for item in entries)


def alarm_list(output: str) -> tuple[Alarm, ...]:
    """Parse ``alarm list -w json``."""
    return shapes.alarms(shapes.load(output, "etcdctl alarm list"))


def duration(text: str) -> float | None:
    """Return the seconds in a Go duration such as 5.2ms, 1m2.5s or 812µs, or None if it is invalid."""
    total, at = 0.0, 0
    while match := _DURATION_PART.match(text, at):
        total += float(match[1]) * _SECONDS[match[2]]
        at = match.end()
    return total if at and at == len(text) else None


def _health(item: object) -> EndpointHealth:
    entry = shapes.table(item, "An entry of the endpoint health")
    endpoint = shapes.word(entry.get("endpoint"), "endpoint")
    if not endpoint or not isinstance(entry.get("health"), bool):
        raise UnexpectedOutput("An entry of the endpoint health is missing its endpoint or health field.")
    return EndpointHealth(
        endpoint,
        entry["health"],
        duration(shapes.word(entry.get("took"), "took")),
        clean(shapes.word(entry.get("error"), "error")),
    )


def _hash(item: object) -> EndpointHash:
    entry = shapes.table(item, "An entry of the endpoint hashes")
    hash_kv = shapes.table(entry.get("HashKV"), "HashKV")
    header = shapes.table(hash_kv.get("header") or {}, "The header of the hash")
    return EndpointHash(
        shapes.word(entry.get("Endpoint"), "Endpoint"),
        shapes.number(hash_kv.get("hash"), "hash"),
        shapes.number(hash_kv.get("hash_revision") or header.get("revision"), "revision"),
        -1
        if hash_kv.get("compact_revision") == -1
        else shapes.number(hash_kv.get("compact_revision"), "compact"),
    )
