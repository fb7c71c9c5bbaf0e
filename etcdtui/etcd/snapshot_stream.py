"""Decode a snapshot from etcd's HTTP gateway.

The response is a series of JSON lines. Each holds a chunk in base64, and the last one holds the SHA-256.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Iterable, Iterator
from typing import Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.http1 import BODY_LIMIT, Request
from etcdtui.text import clean

REQUEST: Final = Request("POST", "/v3/maintenance/snapshot", b"{}")


def decode_snapshot(body: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the database in chunks, without its digest. Raises UnexpectedOutput if invalid or incomplete."""
    digest, rest, held = hashlib.sha256(), b"", b""
    for data in body:
        *lines, rest = (rest + data).split(b"\n")
        if len(rest) > BODY_LIMIT:
            raise UnexpectedOutput("A line of etcd's snapshot is too long.")
        for line in lines:
            digest.update(held)
            yield held
            held = _parse_piece(line)
    if held != digest.digest():
        raise UnexpectedOutput("etcd's snapshot arrived incomplete.", "Try again.")


def _parse_piece(line: bytes) -> bytes:
    answer = shapes.table(shapes.load(line, "the snapshot"), "A chunk of the snapshot")
    if "error" in answer:
        reason = clean(str(answer["error"]), 200)
        raise UnexpectedOutput(f"etcd aborted the snapshot: {reason}.", "Try again.")
    result = shapes.table(answer.get("result"), "A chunk of the snapshot")
    try:
        return base64.b64decode(shapes.word(result.get("blob"), "blob"))
    except ValueError as exc:
        raise UnexpectedOutput("A chunk of etcd's snapshot is not base64.") from exc
