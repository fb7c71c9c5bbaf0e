"""Decode a snapshot from etcd's HTTP gateway.

The response is a series of JSON lines. Each holds a chunk in base64, and the last one holds the SHA-256.
"""

import base64
import hashlib
from collections.abc import Iterable, Iterator
from typing import Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import json_fields
from etcdtui.etcd.http1 import MAX_BODY_BYTES, HttpRequest
from etcdtui.text import sanitize

# A compressor on the host sends its last bytes only when the connection ends.
SNAPSHOT_REQUEST: Final = HttpRequest("POST", "/v3/maintenance/snapshot", b"{}", closes_connection=True)


def decode_snapshot(body: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the database in chunks, without its digest. Raises UnexpectedOutput if invalid or incomplete."""
    digest = hashlib.sha256()
    partial_line = b""
    last_chunk = b""  # held back until another one follows, because the final chunk is the digest
    for data in body:
        *lines, partial_line = (partial_line + data).split(b"\n")
        if len(partial_line) > MAX_BODY_BYTES:
            raise UnexpectedOutput("A line of etcd's snapshot is too long.")
        for line in lines:
            digest.update(last_chunk)
            yield last_chunk
            last_chunk = _parse_chunk(line)
    if last_chunk != digest.digest():
        raise UnexpectedOutput("etcd's snapshot arrived incomplete.", "Try again.")


def _parse_chunk(line: bytes) -> bytes:
    response = json_fields.require_object(
        json_fields.parse_json(line, "the snapshot"), "A chunk of the snapshot"
    )
    if "error" in response:
        reason = sanitize(str(response["error"]), 200)
        raise UnexpectedOutput(f"etcd aborted the snapshot: {reason}.", "Try again.")
    result = json_fields.require_object(response.get("result"), "A chunk of the snapshot")
    try:
        return base64.b64decode(json_fields.require_string(result.get("blob"), "blob"))
    except ValueError as exc:
        raise UnexpectedOutput("A chunk of etcd's snapshot is not base64.") from exc
