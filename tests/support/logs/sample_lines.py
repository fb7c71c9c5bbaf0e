"""Invented log lines in etcd's format."""

import json
import random
from collections.abc import Iterator
from datetime import UTC, datetime

MEMBER_IDS = ("a1a1a1a1a1a1a1a1", "b2b2b2b2b2b2b2b2", "c3c3c3c3c3c3c3c3")


def format_time(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def add_runtime_time(at: float, line: str) -> str:
    return f"{format_time(at)[:-1]}000Z {line}"


def make_line(at: float, level: str, message: str, **fields: object) -> str:
    entry = {"level": level, "ts": format_time(at), "caller": "server/file.go:12", "msg": message}
    entry |= {name.replace("_", "-"): value for name, value in fields.items()}  # type: ignore[misc]
    return json.dumps(entry, separators=(",", ":"))


def make_slow_read(at: float, took: str = "250.5ms", key: str = "/kubernetes.io/secrets/shop/") -> str:
    return make_line(
        at,
        "warn",
        "apply request took too long",
        took=took,
        expected_duration="200ms",
        prefix="read-only range ",
        request=f'key:"{key}" range_end:"{key[:-1]}0" ',
        response="range_response_count:9120 size:63963136",
    )


def make_election(at: float, own_id: str, leader_id: str, term: int = 7) -> str:
    return make_line(at, "info", f"raft.node: {own_id} elected leader {leader_id} at term {term}")


def make_noise(at: float) -> str:
    return make_line(at, "warn", "ignoring common name in gRPC-gateway proxy request", common_name="etcd")


def generate_busy_log(seed: int, start_time: float, lines_per_second: float) -> Iterator[str]:
    """Yield the endless log of a slow member: slow reads with their traces, peer errors and raft messages."""
    generator = random.Random(seed)
    at = start_time
    while True:
        at += generator.expovariate(lines_per_second)
        choice, number = generator.random(), generator.randrange(10**9)
        took = f"{generator.uniform(200, 990):.6f}ms"
        key = f"/kubernetes.io/configmaps/team-{number % 500}/settings-{number}"
        if choice < 0.45:
            yield make_slow_read(at, took, key)
        elif choice < 0.9:
            detail = f"{{range_begin:{key}; range_end:; response_count:1; response_revision:{number}; }}"
            steps = [f"trace[{number}] 'waiting for the other members' (duration: {took})"]
            yield make_line(at, "info", f"trace[{number}] range", detail=detail, duration=took, steps=steps)
        elif choice < 0.96:
            error = f"dial tcp 192.0.2.{number % 3}:2380: connect: connection refused"
            peer_id = MEMBER_IDS[number % 3]
            yield make_line(
                at, "warn", "prober detected unhealthy status", remote_peer_id=peer_id, error=error
            )
        elif choice < 0.9999:
            yield make_line(
                at, "info", f"{MEMBER_IDS[0]} [logterm: 7, index: {number}] sent MsgPreVote request"
            )
        else:
            yield make_election(at, MEMBER_IDS[seed % 3], MEMBER_IDS[number % 3])
