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

from etcdtui.cli.backup.verify import show_progress
from etcdtui.cli.cluster import backup_folders
from etcdtui.cli.options import Commands, Shared, local_path
from etcdtui.errors import NotAllowed
from etcdtui.local_files import Landing, taken
from etcdtui.model.backups.contents import KeyName
from etcdtui.model.hints import name_command
from etcdtui.refusals import Refusal
from etcdtui.stores.search import open_backup
from etcdtui.terminal_output import say
from etcdtui.text import clean, counted

if TYPE_CHECKING:
    from etcdtui.openshift.objects.backup_objects import StoredObject

WHOLE, INCOMPLETE = 0, 1
NAMED: Final = 5
# Other objects depend on these kinds, and oc applies a file from top to bottom.
_FIRST: Final = ("customresourcedefinitions", "namespaces", "serviceaccounts", "secrets", "configmaps")
# The API server's own records, which it does not serve.
_INTERNAL: Final = ("", "health", "masterleases", "peerserverleases", "ranges")


def register(commands: Commands, shared: Shared) -> None:
    """Add the ``extract`` command."""
    command = commands.add_parser(
        "extract",
        parents=[shared.where],
        description="Print objects from a backup as manifests for oc apply -f. No cluster is needed. "
        "Secrets are masked by default.",
        examples=("etcdtui extract snapshot.db configmaps/settings -n shop",),
        codes={
            0: "all selected objects were printed",
            1: "the output is incomplete, or no object matched",
            2: "the backup could not be read",
        },
    )
    command.add_argument("backup", metavar="BACKUP", help="a file, archive, directory or time stamp")
    command.add_argument(
        "what", nargs="?", default="", metavar="KIND[/NAME]", help="the objects to print (default: all)"
    )
    command.add_argument(
        "-n", "--namespace", default="", help="only this namespace (default: all, and cluster-scoped objects)"
    )
    command.add_argument(
        "-o", "--output", choices=("yaml", "json"), default="yaml", help="output format (default: yaml)"
    )
    command.add_argument("--file", type=local_path, metavar="FILE", help="write to a new file with mode 0600")
    command.add_argument("--with-secrets", action="store_true", help="do not mask secrets")
    command.set_defaults(run=_run)


@dataclass(slots=True)
class _Extract:
    """The rendered objects, and what to report about them.

    ``documents`` holds the sort rank, key and text of each object. ``omissions`` maps a message to the
    objects that it applies to.
    """

    documents: list[tuple[int, str, str]] = field(default_factory=list)
    gaps: dict[str, list[KeyName]] = field(default_factory=dict)
    masked: int = 0
    owned: int = 0


def _run(options: argparse.Namespace) -> int:
    from etcdtui.etcd.snapshot.verify import prove
    from etcdtui.openshift.objects.backup_objects import read_objects

    _check_target(options.file, options.with_secrets)
    with open_backup(options.backup, lambda: backup_folders(options)) as (backup, snapshot):
        with show_progress(lambda done, total: f"{done * 100 // max(total, 1)} % verified", snapshot) as tell:
            proof = prove(snapshot, progress=tell)
        if proof.failed:
            raise NotAllowed(proof.verdict, "Use the snapshot of another backup.", code=Refusal.BAD_BACKUP)
        objects = read_objects(
            snapshot, backup.find_resources(), lambda name: is_selected(name, options.what, options.namespace)
        )
        extract = _render(objects, options.output, options.with_secrets)
    if extract.documents:
        _write(_join([text for _, _, text in sorted(extract.documents)], options.output), options.file)
    for note in _list_notes(extract, options):
        say(f"etcdtui: {clean(note, 2000)}", sys.stderr)
    return WHOLE if extract.documents and not extract.gaps else INCOMPLETE


def is_selected(name: KeyName, what: str, namespace: str) -> bool:
    """Return whether the object matches the namespace and the selector, which is ``KIND[.GROUP][/NAME]`` or
    empty.
    """
    if (namespace and name.namespace != namespace) or (name.kind in _INTERNAL and not name.group):
        return False
    return not what or name.matches(what)


def _check_target(file: Path | None, with_secrets: bool) -> None:
    if file is not None and os.path.lexists(file):
        raise taken(file)
    with suppress(OSError):  # a stream without a file descriptor is not a file
        if with_secrets and file is None and stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode):
            raise NotAllowed(
                "Refusing to write secrets to redirected output, which others may be able to read.",
                "Use --file FILE, which creates the file with mode 0600.",
                code=Refusal.UNSAFE_FILE,
            )


def _render(objects: Iterable[StoredObject], output: str, with_secrets: bool) -> _Extract:
    from etcdtui.openshift.objects.manifest import dump_yaml, mask_secrets, strip_server_fields

    extract = _Extract()
    for each in objects:
        if each.body is None:
            extract.gaps.setdefault(f"Left out: {each.problem}", []).append(each.name)
            continue
        if each.unknown:
            gap = f"Printed without fields that etcdtui does not know: {', '.join(each.unknown)}."
            extract.gaps.setdefault(gap, []).append(each.name)
        manifest = strip_server_fields(each.body)
        shown = manifest if with_secrets else mask_secrets(manifest)
        extract.masked += shown != manifest
        extract.owned += bool(manifest["metadata"].get("ownerReferences"))
        rank = (*_FIRST, each.name.kind).index(each.name.kind)
        text = dump_yaml(shown) if output == "yaml" else json.dumps(shown, indent=2) + "\n"
        extract.documents.append((rank, each.key, text))
    return extract


def _join(documents: list[str], output: str) -> bytes:
    """Concatenate the documents.

    JSON objects are not wrapped in a List, because oc validates a List more strictly than the server does and
    rejects objects that the server itself printed.
    """
    return ("---\n" if output == "yaml" else "").join(documents).encode()


def _write(content: bytes, file: Path | None) -> None:
    if file is None:
        # Write UTF-8 in any locale, because a replaced character would change the value.
        sys.stdout.buffer.write(content)
        sys.stdout.buffer.flush()
        return
    with Landing(file) as landing:
        landing.take_up(0)
        try:
            landing.write(content)
            landing.sync()
            landing.settle()
        except BaseException:
            landing.discard()
            raise


def _list_notes(extract: _Extract, options: argparse.Namespace) -> Iterator[str]:
    if not (extract.documents or extract.gaps):
        where = f" in the namespace {options.namespace}" if options.namespace else ""
        yield (
            f"This backup has no {options.what or 'object'}{where}. "
            f"To list its kinds and namespaces, run: {name_command('verify --contents', options.backup)}"
        )
    if extract.documents and options.file:
        yield f"Wrote {counted(len(extract.documents), 'object')} to {options.file}."
    if extract.masked:
        yield (
            f"Secrets are masked in {counted(extract.masked, 'object')}, which the API will reject. "
            "To include them, add --with-secrets --file FILE"
        )
    if extract.owned:
        yield (
            f"Found {counted(extract.owned, 'object')} with ownerReferences. Once applied, such an object "
            "is deleted by Kubernetes if its owner is gone or was recreated."
        )
    for gap, names in extract.gaps.items():
        more = f" and {len(names) - NAMED} more" if len(names) > NAMED else ""
        yield f"{', '.join(map(str, names[:NAMED]))}{more}. {gap}"
