"""Lists the keys of the running cluster with etcdctl, for when no gateway can send a snapshot.

Up to version 3.6, etcd loads the values of a page even if it sends none, so the pages are as small as oc's.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from etcdtui.errors import Cancelled, CommandFailed, UnexpectedOutput
from etcdtui.etcd import commands, json_shapes
from etcdtui.etcd.snapshot.contents import Entry
from etcdtui.monitoring.hosts.query_host import QueryHost

PAGE = 500
TIMEOUT = 30.0  # seconds


@dataclass(frozen=True, slots=True)
class ListedKeys:
    """The keys at one revision.

    A listing reveals neither sizes nor the order of writes within a transaction.
    """

    entries: tuple[Entry, ...]
    revision: int

    def live(self) -> Iterator[Entry]:
        return iter(self.entries)

    def find_last_revision(self) -> int:
        return self.revision


def list_keys(
    query_host: QueryHost, url: str, progress: Callable[[int, int], None], cancelled: Callable[[], bool]
) -> ListedKeys:
    """List all keys at the current revision, page by page.

    Raises Cancelled, CommandFailed, UnexpectedOutput, and the errors of ``Runner.run``.
    """
    access = query_host.access.client(query_host.sudo).lasting
    found: dict[bytes, int] = {}
    last, revision, total = b"", 0, 0
    while not cancelled():
        options = ("--from-key", "--keys-only", f"--limit={PAGE}", "--consistency=s", f"--rev={revision}")
        # Each page starts at the previous page's last key, cut off where it cannot be passed as an argument.
        start = last.decode("utf-8", "replace").replace("\ufffd", "\0").partition("\0")[0]
        argv = commands.etcdctl(
            access, "get", *options, "--", start, endpoints=(url,), json=True, timeout="20s"
        )
        done = query_host.runner.run(argv, timeout=TIMEOUT)
        if not done.ok:
            raise CommandFailed(
                f"etcdctl on {query_host.host} cannot list the keys: {done.reason}.", "Try again."
            )
        page = json_shapes.table(json_shapes.load(done.out(), "etcdctl get"), "The list of keys")
        header = json_shapes.table(page.get("header"), "The header of the list of keys")
        revision = revision or json_shapes.number(header.get("revision"), "revision")
        total = total or json_shapes.number(page.get("count"), "count")
        known = len(found)
        for row in json_shapes.rows(page.get("kvs"), "The list of keys"):
            last, changed = _parse_key(row)
            found[last] = changed
        progress(len(found), total)
        if page.get("more") is not True:
            entries = (Entry(key, (main, 0), 0) for key, main in found.items())
            return ListedKeys(tuple(sorted(entries, key=lambda entry: entry.revision)), revision)
        if len(found) == known:
            raise UnexpectedOutput(
                f"etcdctl cannot list the keys after {last[:80]!r}.", "Compare two backups."
            )
    raise Cancelled("Listing the keys was stopped.")


def _parse_key(row: object) -> tuple[bytes, int]:
    fields = json_shapes.table(row, "A key")
    try:
        key = base64.b64decode(json_shapes.word(fields.get("key"), "key"), validate=True)
    except ValueError as error:
        raise UnexpectedOutput("The list of keys contains a key that is not base64.") from error
    return key, json_shapes.number(fields.get("mod_revision"), "mod_revision")
