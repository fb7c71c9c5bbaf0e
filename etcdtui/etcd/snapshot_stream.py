"""A snapshot from etcd's HTTP gateway: lines of JSON, each a piece in base64, the last the SHA-256."""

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
    """The database in pieces, without its digest. Raises UnexpectedOutput, also if it is not whole."""
    digest, rest, held = hashlib.sha256(), b"", b""
    for data in body:
        *lines, rest = (rest + data).split(b"\n")
        if len(rest) > BODY_LIMIT:
            raise UnexpectedOutput("A line of etcd's snapshot does not end.")
        for line in lines:
            digest.update(held)
            yield held
            held = _parse_piece(line)
    if held != digest.digest():
        raise UnexpectedOutput("etcd's snapshot did not arrive whole.", "Try again.")


def _parse_piece(line: bytes) -> bytes:
    answer = shapes.table(shapes.load(line, "the snapshot"), "A piece of the snapshot")
    if "error" in answer:
        raise UnexpectedOutput(f"etcd ended its snapshot: {clean(str(answer['error']), 200)}.", "Try again.")
    result = shapes.table(answer.get("result"), "A piece of the snapshot")
    try:
        return base64.b64decode(shapes.word(result.get("blob"), "blob"))
    except ValueError as exc:
        raise UnexpectedOutput("A piece of etcd's snapshot is not base64.") from exc
