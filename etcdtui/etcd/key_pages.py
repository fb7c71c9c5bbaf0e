"""Lists the keys of a running etcd in pages at one revision: requests and parsers.

Only keys and revisions are transferred, no values. Each page starts after the last key of the previous one,
so etcd keeps no state between them.
"""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from etcdtui.errors import NotAllowed, UnexpectedOutput
from etcdtui.etcd import commands
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.commands import ClientAccess
from etcdtui.etcd.gateway_api import GatewayError, json_of
from etcdtui.etcd.http1 import Request, Response
from etcdtui.refusals import Refusal

FIRST: Final = b"\0"  # the smallest possible key
_COMPACTED = "required revision has been compacted"


class LiveKey(NamedTuple):
    """A key of a running cluster with the revision of its last change."""

    key: bytes
    revision: int


@dataclass(frozen=True, slots=True)
class Page:
    """``revision``: the cluster's revision at the time of the read. ``count``: number of keys from the
    first one of this page to the end."""

    revision: int
    keys: tuple[LiveKey, ...]
    count: int
    more: bool


class Compacted(NotAllowed):
    """The listed revision was compacted meanwhile."""

    def __init__(self, revision: int) -> None:
        super().__init__(
            f"etcd compacted revision {revision} away while its keys were listed, so that the list would not "
            "be of one moment.",
            "Start again: Kubernetes compacts every five minutes.",
        )


def after(key: bytes) -> bytes:
    """The next possible key."""
    return key + b"\0"


def page_request(start: bytes, limit: int, revision: int = 0) -> Request:
    """Request for keys from ``start`` on in this member's data; ``revision`` 0 is the latest."""
    body: dict[str, Any] = {
        "key": base64.b64encode(start).decode(),
        "range_end": base64.b64encode(b"\0").decode(),
        "limit": str(limit),
        "keys_only": True,
        "serializable": True,
    }
    if revision:
        body["revision"] = str(revision)
    return Request("POST", "/v3/kv/range", json.dumps(body, separators=(",", ":")).encode())


def parse_page(response: Response, revision: int = 0) -> Page:
    """Raises Compacted, and the errors of the parsers in ``gateway_api``."""
    try:
        return _page(json_of(response, "the list of keys"))
    except GatewayError as error:
        if _COMPACTED in error.said:
            raise Compacted(revision) from error
        raise


def page_argv(access: ClientAccess, url: str, last: bytes, limit: int, revision: int = 0) -> tuple[str, ...]:
    """The same for etcdctl, which starts with the ``last`` key of the
    previous page, empty for the first page.

    Raises NotAllowed for a key that cannot be a command argument.
    """
    try:
        word = last.decode("utf-8")
    except UnicodeDecodeError:
        word = "\0"
    if "\0" in word:
        raise NotAllowed(
            f"etcdctl cannot list the keys from {last!r} on: no command can be given that key.",
            "Where openssl and etcd's HTTP gateway are to be had, etcdtui lists the keys through them.",
            code=Refusal.OVER_LIMIT,
        )
    at = (f"--rev={revision}",) if revision else ()
    words = ("get", "--from-key", "--keys-only", f"--limit={limit}", "--consistency=s", *at, "--", word)
    return commands.etcdctl(access, *words, endpoints=(url,), json=True, timeout="20s")


def parse_printed(output: str) -> Page:
    """Parse the output of etcdctl. Raises UnexpectedOutput."""
    return _page(shapes.load(output, "etcdctl get"))


def compacted(said: str, revision: int) -> None:
    """Raises Compacted if etcdctl reports it."""
    if _COMPACTED in said:
        raise Compacted(revision)


def _page(value: object) -> Page:
    answer = shapes.table(value, "The list of keys")
    header = shapes.table(answer.get("header"), "The header of the list of keys")
    keys = tuple(
        _key(shapes.table(row, "A key")) for row in shapes.rows(answer.get("kvs"), "The list of keys")
    )
    return Page(
        shapes.number(header.get("revision"), "revision"),
        keys,
        shapes.number(answer.get("count"), "count"),
        answer.get("more") is True,
    )


def _key(row: Mapping[str, Any]) -> LiveKey:
    try:
        key = base64.b64decode(shapes.word(row.get("key"), "key"), validate=True)
    except (binascii.Error, ValueError) as exc:
        raise UnexpectedOutput("The list of keys holds a key that is not base64.") from exc
    return LiveKey(key, shapes.number(row.get("mod_revision"), "mod_revision"))
