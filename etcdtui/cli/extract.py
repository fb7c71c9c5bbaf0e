"""The extract command, which prints the objects in a backup as manifests, without a cluster."""

from __future__ import annotations

import argparse
import json
import os
import stat
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Final

from etcdtui.cli.backup.last_backup import LAST_BACKUP_HELP, resolve_last_to_path
from etcdtui.cli.backup.verify import show_progress
from etcdtui.cli.cluster import list_backup_directories
from etcdtui.cli.options import Commands, SharedOptions, parse_local_path
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command, get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import PartialFile, make_file_exists_error
from etcdtui.model.backups.contents import ObjectName
from etcdtui.stores.search import open_backup
from etcdtui.terminal_output import print_line
from etcdtui.text import format_count, sanitize

if TYPE_CHECKING:
    from etcdtui.openshift.objects.backup_objects import StoredObject
    from etcdtui.openshift.objects.selectors import ObjectSelector

EXIT_COMPLETE, EXIT_INCOMPLETE = 0, 1
MAX_NAMES_PER_MESSAGE: Final = 5
# Other objects depend on these kinds, and oc applies a file from top to bottom.
_KINDS_APPLIED_FIRST: Final = (
    "customresourcedefinitions",
    "namespaces",
    "serviceaccounts",
    "secrets",
    "configmaps",
)
# The API server's own records, which it does not serve.
_INTERNAL_KINDS: Final = ("", "health", "masterleases", "peerserverleases", "ranges")


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``extract`` command."""
    command = commands.add_parser(
        "extract",
        parents=[shared.cluster],
        description="Print objects from a backup as manifests for oc apply -f. No cluster is needed. "
        "Secrets are masked by default.",
        examples=("etcdtui extract snapshot.db configmaps/settings -n shop",),
        codes={
            0: "all selected objects were printed",
            1: "the output is incomplete, or no object matched",
            2: "the backup could not be read",
        },
    )
    command.add_argument(
        "backup",
        metavar="BACKUP",
        help=f"a file, archive, directory or time stamp, or {LAST_BACKUP_HELP}",
    )
    command.add_argument(
        "what", nargs="?", default="", metavar="KIND[/NAME]", help="the objects to print (default: all)"
    )
    command.add_argument(
        "-n", "--namespace", default="", help="only this namespace (default: all, and cluster-scoped objects)"
    )
    command.add_argument(
        "-o", "--output", choices=("yaml", "json"), default="yaml", help="output format (default: yaml)"
    )
    command.add_argument(
        "--file", type=parse_local_path, metavar="FILE", help="write to a new file with mode 0600"
    )
    command.add_argument("--with-secrets", action="store_true", help="do not mask secrets")
    command.set_defaults(run=_run_extract_command)


@dataclass(slots=True)
class _Extraction:
    """The rendered objects, and what to report about them.

    ``documents`` holds the sort rank, key and text of each object. ``omissions`` maps a message to the
    objects that it applies to.
    """

    documents: list[tuple[int, str, str]] = field(default_factory=list)
    omissions: dict[str, list[ObjectName]] = field(default_factory=dict)
    masked_count: int = 0
    owned_count: int = 0


def _run_extract_command(options: argparse.Namespace) -> int:
    """Verify the backup, write the selected objects, report what was left out, and return the exit code."""
    from etcdtui.etcd.snapshot.verify import verify_snapshot
    from etcdtui.openshift.objects.backup_objects import read_objects
    from etcdtui.openshift.objects.selectors import resolve_selector

    _check_output_is_safe(options.file, options.with_secrets)
    source = resolve_last_to_path(options.backup, options)
    with open_backup(source, lambda: list_backup_directories(options)) as (backup, snapshot):
        with show_progress(
            lambda done, total: f"{done * 100 // max(total, 1)} % verified", snapshot
        ) as on_progress:
            verification = verify_snapshot(snapshot, progress=on_progress)
        if verification.failed_checks:
            raise NotAllowed(
                verification.format_verdict(get_hint_style()),
                "Use the snapshot of another backup.",
                code=Refusal.BAD_BACKUP,
            )
        resources, selector = backup.find_resources_file(), None
        if options.what:
            try:
                selector = resolve_selector(snapshot, resources, options.what, options.namespace)
            except NotAllowed as error:
                print_line(f"etcdtui: {error}", sys.stderr)
                return EXIT_INCOMPLETE
        objects = read_objects(
            snapshot, resources, lambda name: is_selected(name, selector, options.namespace)
        )
        extraction = _render_objects(objects, options.output, options.with_secrets)
    if extraction.documents:
        texts = [text for _, _, text in sorted(extraction.documents)]
        _write_output(_join_documents(texts, options.output), options.file)
    for note in _list_notes(extraction, options):
        print_line(f"etcdtui: {sanitize(note, 2000)}", sys.stderr)
    return EXIT_COMPLETE if extraction.documents and not extraction.omissions else EXIT_INCOMPLETE


def is_selected(name: ObjectName, selector: ObjectSelector | None, namespace: str) -> bool:
    """Return whether the object matches the namespace and the selector, if they are given."""
    if namespace and name.namespace != namespace:
        return False
    if name.kind in _INTERNAL_KINDS and not name.group:
        return False
    return selector is None or selector.matches(name)


def _check_output_is_safe(file: Path | None, with_secrets: bool) -> None:
    """Refuse to overwrite a file, or to write secrets to a standard output that is redirected to a file."""
    if file is not None and os.path.lexists(file):
        raise make_file_exists_error(file)
    with suppress(OSError):  # a stream without a file descriptor is not a file
        if with_secrets and file is None and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode):
            raise NotAllowed(
                "Refusing to write secrets to redirected output, which others may be able to read.",
                "Use --file FILE, which creates the file with mode 0600.",
                code=Refusal.UNSAFE_FILE,
            )


def _render_objects(objects: Iterable[StoredObject], output_format: str, with_secrets: bool) -> _Extraction:
    """Render each object as YAML or JSON, and record what was masked or left out."""
    from etcdtui.openshift.objects.manifest import dump_yaml, mask_secrets, strip_server_fields

    extraction = _Extraction()
    for stored in objects:
        if stored.body is None:
            extraction.omissions.setdefault(f"Left out: {stored.problem}", []).append(stored.name)
            continue
        if stored.unknown_fields:
            omission = (
                f"Printed without fields that etcdtui does not know: {', '.join(stored.unknown_fields)}."
            )
            extraction.omissions.setdefault(omission, []).append(stored.name)
        manifest = strip_server_fields(stored.body)
        printable = manifest if with_secrets else mask_secrets(manifest)
        if printable != manifest:
            extraction.masked_count += 1
        if manifest["metadata"].get("ownerReferences"):
            extraction.owned_count += 1
        if stored.name.kind in _KINDS_APPLIED_FIRST:
            rank = _KINDS_APPLIED_FIRST.index(stored.name.kind)
        else:
            rank = len(_KINDS_APPLIED_FIRST)
        text = dump_yaml(printable) if output_format == "yaml" else json.dumps(printable, indent=2) + "\n"
        extraction.documents.append((rank, stored.key, text))
    return extraction


def _join_documents(documents: list[str], output_format: str) -> bytes:
    """Concatenate the documents.

    JSON objects are not wrapped in a List, because oc validates a List more strictly than the server does and
    rejects objects that the server itself printed.
    """
    separator = "---\n" if output_format == "yaml" else ""
    return separator.join(documents).encode()


def _write_output(content: bytes, file: Path | None) -> None:
    if file is None:
        # Write UTF-8 in any locale, because a replaced character would change the value.
        sys.stdout.buffer.write(content)
        sys.stdout.buffer.flush()
        return
    with PartialFile(file) as output_file:
        output_file.resume_at(0)
        try:
            output_file.write(content)
            output_file.sync()
            output_file.commit()
        except BaseException:
            output_file.discard()
            raise


def _list_notes(extraction: _Extraction, options: argparse.Namespace) -> Iterator[str]:
    """Yield the notes for standard error: what was written, masked or left out."""
    if not (extraction.documents or extraction.omissions):
        in_namespace = f" in the namespace {options.namespace}" if options.namespace else ""
        yield (
            f"This backup has no {options.what or 'object'}{in_namespace}. "
            "To list its kinds and namespaces, run: "
            f"{format_cli_command('verify --contents', options.backup)}"
        )
    if extraction.documents and options.file:
        yield f"Wrote {format_count(len(extraction.documents), 'object')} to {options.file}."
    if extraction.masked_count:
        yield (
            f"Secrets are masked in {format_count(extraction.masked_count, 'object')}, "
            "which the API will reject. "
            "To include them, add --with-secrets --file FILE"
        )
    if extraction.owned_count:
        yield (
            f"Found {format_count(extraction.owned_count, 'object')} with ownerReferences. Once applied, "
            "such an object is deleted by Kubernetes if its owner is gone or was recreated."
        )
    for omission, names in extraction.omissions.items():
        listed_names = ", ".join(map(str, names[:MAX_NAMES_PER_MESSAGE]))
        hidden_count = len(names) - MAX_NAMES_PER_MESSAGE
        more = f" and {hidden_count} more" if hidden_count > 0 else ""
        yield f"{listed_names}{more}. {omission}"
