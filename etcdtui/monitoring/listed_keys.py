"""Lists the keys of the running cluster with etcdctl, for when no gateway can send a snapshot.

Up to version 3.6, etcd loads the values of a page even if it sends none, so the pages are as small as oc's.
"""

import base64
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from etcdtui.errors import Cancelled, UnexpectedOutput
from etcdtui.etcd import json_fields
from etcdtui.etcd.snapshot.contents import LiveKey
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.remote.etcdctl_client import EtcdctlClient

KEYS_PER_PAGE = 500


@dataclass(frozen=True, slots=True)
class ListedKeys:
    """The keys at one revision.

    A listing reveals neither sizes nor the order of writes within a transaction.
    """

    entries: tuple[LiveKey, ...]
    revision: int

    def iter_live_keys(self) -> Iterator[LiveKey]:
        return iter(self.entries)

    def find_last_revision(self) -> int:
        return self.revision


def list_keys(
    query_host: QueryHost, url: str, progress: Callable[[int, int], None], cancelled: Callable[[], bool]
) -> ListedKeys:
    """List all keys at the current revision, page by page.

    Raises Cancelled, EtcdctlFailed, UnexpectedOutput, and the errors of ``Runner.run``.
    """
    access = query_host.access.make_client_access(query_host.sudo).with_container_lookup
    etcdctl = EtcdctlClient(query_host.runner, access)
    revision_by_key: dict[bytes, int] = {}
    last_key = b""
    revision = total = 0  # both are taken from the first page; --rev=0 means the current revision
    while not cancelled():
        options = (
            "--from-key",
            "--keys-only",
            f"--limit={KEYS_PER_PAGE}",
            "--consistency=s",
            f"--rev={revision}",
        )
        # Each page starts at the previous page's last key, cut off where it cannot be passed as an argument.
        start = last_key.decode("utf-8", "replace").replace("\ufffd", "\0").partition("\0")[0]
        page = etcdctl.request_json(
            "list the keys", "get", *options, "--", start, url=url, command_timeout="20s"
        )
        header = json_fields.require_object(page.get("header"), "The header of the list of keys")
        revision = revision or json_fields.parse_uint64(header.get("revision"), "revision")
        total = total or json_fields.parse_uint64(page.get("count"), "count")
        previous_count = len(revision_by_key)
        for row in json_fields.require_list(page.get("kvs"), "The list of keys"):
            last_key, mod_revision = _parse_key(row)
            revision_by_key[last_key] = mod_revision
        progress(len(revision_by_key), total)
        if page.get("more") is not True:
            # The order within a transaction and the size are unknown, so both are 0.
            entries = (LiveKey(key, (key_revision, 0), 0) for key, key_revision in revision_by_key.items())
            return ListedKeys(tuple(sorted(entries, key=lambda entry: entry.revision)), revision)
        if len(revision_by_key) == previous_count:
            raise UnexpectedOutput(
                f"etcdctl cannot list the keys after {last_key[:80]!r}.", "Compare two backups."
            )
    raise Cancelled("Listing the keys was stopped.")


def _parse_key(row: object) -> tuple[bytes, int]:
    fields = json_fields.require_object(row, "A key")
    try:
        key = base64.b64decode(json_fields.require_string(fields.get("key"), "key"), validate=True)
    except ValueError as error:
        raise UnexpectedOutput("The list of keys contains a key that is not base64.") from error
    return key, json_fields.parse_uint64(fields.get("mod_revision"), "mod_revision")
