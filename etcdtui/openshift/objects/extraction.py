"""Turns the objects of a backup into manifests, one at a time, in the order in which they can be applied."""

import json
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import msgspec

from etcdtui.etcd.snapshot.compact_sort import CompactSorter
from etcdtui.etcd.snapshot.contents import SnapshotReader, ValueLocation
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.openshift.objects.backup_objects import BackupKeyring
from etcdtui.openshift.objects.decode import decode_value
from etcdtui.openshift.objects.kinds import DEFINITIONS
from etcdtui.openshift.objects.manifest import SERVER_FIELDS, mask_secrets
from etcdtui.openshift.objects.selectors import SelectorResolver, make_namespace_filter
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.openshift.objects.yaml_writer import dump_yaml

MAX_NAMES_PER_OMISSION: Final = 5
KEYS_PER_PROGRESS_UPDATE: Final = 1000
# Other objects depend on these kinds, and oc applies a file from top to bottom.
_RANK_BY_KIND: Final[dict[tuple[str, str], int]] = {
    DEFINITIONS: 0,
    ("", "namespaces"): 1,
    ("", "serviceaccounts"): 2,
    ("", "secrets"): 3,
    ("", "configmaps"): 4,
}
# The API server's own records, which it does not serve.
_INTERNAL_KINDS: Final = ("", "health", "masterleases", "peerserverleases", "ranges")


@dataclass(frozen=True, slots=True)
class ExtractionRequest:
    """What to extract, and how. An empty ``selector`` or ``namespace`` means all."""

    selector: str = ""
    namespace: str = ""
    output_format: str = "yaml"
    with_secrets: bool = False
    with_status: bool = False


@dataclass(slots=True)
class Omission:
    """The objects that are missing or incomplete for one reason. Only the first few are named."""

    count: int = 0
    names: list[ObjectName] = field(default_factory=list)


@dataclass(slots=True)
class ExtractionReport:
    """The counts of an extraction so far. ``omissions`` are listed by their message."""

    selected_count: int = 0
    read_count: int = 0
    document_count: int = 0
    masked_count: int = 0
    owned_count: int = 0
    omissions: dict[str, Omission] = field(default_factory=dict)
    unselected_kinds: list[str] = field(default_factory=list)  # custom kinds with the selected kind's name

    def add_omission(self, message: str, name: ObjectName) -> None:
        omission = self.omissions.setdefault(message, Omission())
        omission.count += 1
        if len(omission.names) < MAX_NAMES_PER_OMISSION:
            omission.names.append(name)


def is_internal(name: ObjectName) -> bool:
    """Return whether the key holds a record of the API server and not an object."""
    return name.kind in _INTERNAL_KINDS and not name.group


class Extraction:
    """The selected objects of a verified snapshot. Memory holds their keys, but only one object at a time.

    Raises ``DamagedDatabase`` and ``UnreadableDatabase``, and ``NotAllowed`` for an unknown kind.
    """

    def __init__(
        self,
        contents: SnapshotReader,
        resources: Path | None,
        request: ExtractionRequest,
        on_progress: Callable[[int, int], None],
    ) -> None:
        """List the keys. ``on_progress`` receives the number of pages that were read, and their total."""
        self._contents, self._request = contents, request
        self._keyring = BackupKeyring(contents, resources)
        self._skipped_fields = SERVER_FIELDS - {"status"} if request.with_status else SERVER_FIELDS
        self._index = CompactSorter()
        counts: Counter[tuple[str, str]] = Counter()
        is_in_scope = make_namespace_filter(request.namespace)
        resolver = SelectorResolver(contents, self._keyring, request.selector, is_in_scope)
        for number, (entry, location) in enumerate(contents.locate_live_values()):
            if number % KEYS_PER_PROGRESS_UPDATE == 0:
                # Finding the live keys has taken at least one pass over the pages.
                on_progress((contents.page_reads - 1) % max(contents.page_count, 1) + 1, contents.page_count)
            key = entry.text
            name = parse_object_name(key)
            if resolver.add_key(entry, name) and not is_internal(name):
                kind = (name.group, name.kind)
                counts[kind] += 1
                self._index.add((_RANK_BY_KIND.get(kind, len(_RANK_BY_KIND)), key, kind, tuple(location)))
        self._kinds = set(counts)
        self.report = ExtractionReport()
        if request.selector:
            selector = resolver.resolve()
            self._kinds &= selector.kinds
            self.report.unselected_kinds = resolver.list_unselected_namesakes(selector)
        self.report.selected_count = sum(counts[kind] for kind in self._kinds)

    def iter_documents(self) -> Iterator[str]:
        """Yield the text of each readable object, with its separator, and update ``report``.

        JSON objects are not wrapped in a List, because oc validates a List more strictly than the server does
        and rejects objects that the server itself printed.
        """
        for _, key, kind, location in self._index:
            if kind in self._kinds and (manifest := self._read_manifest(key, ValueLocation(*location))):
                self.report.document_count += 1
                if self._request.output_format == "json":
                    # json escapes all but printable ASCII, and msgspec indents many times faster.
                    yield msgspec.json.format(json.dumps(manifest), indent=2) + "\n"
                else:
                    yield ("---\n" if self.report.document_count > 1 else "") + dump_yaml(manifest)

    def _read_manifest(self, key: str, location: ValueLocation) -> dict[str, Any] | None:
        """Return the object as it is printed, or None if it is unreadable."""
        report = self.report
        report.read_count += 1
        try:
            value = self._keyring.decrypt(*self._contents.read_key_and_value(location))
            manifest, unknown_fields = decode_value(value, self._skipped_fields)
        except Undecodable as error:
            report.add_omission(f"Left out: {error.message}", parse_object_name(key))
            return None
        if unknown_fields:
            message = f"Printed without fields that etcdtui does not know: {', '.join(unknown_fields)}."
            report.add_omission(message, parse_object_name(key))
        if manifest["metadata"].get("ownerReferences"):
            report.owned_count += 1
        printable = manifest if self._request.with_secrets else mask_secrets(manifest)
        if printable != manifest:
            report.masked_count += 1
        return printable
