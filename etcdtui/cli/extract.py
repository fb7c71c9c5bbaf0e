"""The extract command, which prints the objects in a backup as manifests, without a cluster."""

from __future__ import annotations

import argparse
import os
import stat
import sys
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from etcdtui.advice_text import Advice
from etcdtui.cli.backup.automatic_fetch import fetch_if_missing
from etcdtui.cli.backup.last_backup import LAST_BACKUP_HELP, resolve_last_to_path
from etcdtui.cli.backup.verify import show_progress
from etcdtui.cli.cluster import list_backup_directories
from etcdtui.cli.options import Commands, SharedOptions, parse_local_path
from etcdtui.cli.signals import unwind_on_termination
from etcdtui.cli.terminal_output import print_error, print_wrapped
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command, get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import PartialFile, make_file_exists_error
from etcdtui.stores.search import open_backup
from etcdtui.text import format_large_count, format_number, sanitize

if TYPE_CHECKING:
    from etcdtui.openshift.objects.extraction import Extraction, ExtractionReport

EXIT_COMPLETE, EXIT_INCOMPLETE = 0, 1
WRITE_BLOCK_BYTES: Final = 64 << 10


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
    command.add_argument("--with-status", action="store_true", help="also print the status of each object")
    command.set_defaults(run=_run_extract_command)


def _run_extract_command(options: argparse.Namespace) -> int:
    """Verify the backup, write the selected objects, report what was left out, and return the exit code."""
    from etcdtui.etcd.snapshot.contents import SnapshotReader
    from etcdtui.openshift.objects.extraction import Extraction, ExtractionRequest
    from etcdtui.openshift.objects.selectors import suggest_names

    _check_output_is_safe(options.file, options.with_secrets)
    request = ExtractionRequest(
        options.what, options.namespace, options.output, options.with_secrets, options.with_status
    )
    fetch_if_missing(options.backup, options)
    source = resolve_last_to_path(options.backup, options)
    with (
        unwind_on_termination(),
        open_backup(source, lambda: list_backup_directories(options, source)) as (backup, snapshot),
    ):
        _require_valid_snapshot(snapshot)
        with SnapshotReader(snapshot) as contents:
            try:
                with show_progress(partial(_describe_percentage, "listed"), snapshot) as on_progress:
                    extraction = Extraction(contents, backup.find_resources_file(), request, on_progress)
            except NotAllowed as error:
                if error.code is not Refusal.DATA_MISSING:
                    raise
                print_error(sanitize(Advice(error.message, _suggest_listing(options.backup)), 2000))
                return EXIT_INCOMPLETE
            if options.file:
                _write_file(extraction, options.file)
            else:
                _write_standard_output(extraction, snapshot)
        report, suggestion = extraction.report, ""
        if not report.selected_count:
            suggestion = suggest_names(
                snapshot, backup.find_resources_file(), options.what, options.namespace
            )
    for note in _list_notes(report, options, suggestion):
        print_wrapped(Advice("etcdtui:", sanitize(note, 2000)), sys.stderr)
    return EXIT_COMPLETE if report.document_count and not report.omissions else EXIT_INCOMPLETE


def _require_valid_snapshot(snapshot: Path) -> None:
    from etcdtui.etcd.snapshot.verify import verify_snapshot

    with show_progress(partial(_describe_percentage, "verified"), snapshot) as on_progress:
        verification = verify_snapshot(snapshot, progress=on_progress)
    if verification.failed_checks:
        raise NotAllowed(
            verification.format_verdict(get_hint_style()),
            "Use the snapshot of another backup.",
            code=Refusal.BAD_BACKUP,
        )


def _check_output_is_safe(file: Path | None, with_secrets: bool) -> None:
    """Refuse to overwrite a file, or to write secrets to a standard output that is redirected to a file."""
    if file is not None and os.path.lexists(file):
        raise make_file_exists_error(file)
    if with_secrets and file is None and _is_output_redirected_to_file():
        raise NotAllowed(
            "Refusing to write secrets to redirected output, which others may be able to read.",
            "Use --file FILE, which creates the file with mode 0600.",
            code=Refusal.UNSAFE_FILE,
        )


def _is_output_redirected_to_file() -> bool:
    try:
        return stat.S_ISREG(os.fstat(sys.stdout.fileno()).st_mode)
    except OSError:  # a stream without a file descriptor is not a file
        return False


def _write_file(extraction: Extraction, file: Path) -> None:
    """Write the documents to a new file. It exists afterwards only if it is complete and not empty."""
    with PartialFile(file) as output_file:
        try:
            output_file.resume_at(0)
            with show_progress(_describe_written_objects, file) as on_progress:
                _write_documents(extraction, output_file.write, on_progress)
            if extraction.report.document_count:
                output_file.sync()
                output_file.commit()
        except BaseException:
            output_file.discard()
            raise


def _write_standard_output(extraction: Extraction, snapshot: Path) -> None:
    def write(block: bytes) -> None:
        remaining = memoryview(block)
        while remaining:  # an unbuffered stream may accept only a part
            remaining = remaining[sys.stdout.buffer.write(remaining) :]
        sys.stdout.buffer.flush()

    # The reader of a pipe may print to the same terminal, where a progress line would end up in its output.
    if _is_output_redirected_to_file():
        with show_progress(_describe_written_objects, snapshot) as on_progress:
            _write_documents(extraction, write, on_progress)
    else:
        _write_documents(extraction, write, lambda done, total: None)


def _write_documents(
    extraction: Extraction, write: Callable[[bytes], None], on_progress: Callable[[int, int], None]
) -> None:
    """Write the documents in blocks, each of which ends with a complete document."""
    block = bytearray()
    for document in extraction.iter_documents():
        block += document.encode()  # UTF-8 in any locale, because a replaced character would change the value
        if len(block) >= WRITE_BLOCK_BYTES:
            write(bytes(block))
            block.clear()
            on_progress(extraction.report.read_count, extraction.report.selected_count)
    write(bytes(block))


def _describe_percentage(action: str, done: int, total: int) -> str:
    return f"{done * 100 // max(total, 1)} % {action}"


def _describe_written_objects(done: int, total: int) -> str:
    return f"{format_number(done)} of {format_large_count(total, 'object')}"


def _suggest_listing(backup: str) -> str:
    return Advice("To list its kinds and namespaces, run:", format_cli_command("verify --contents", backup))


def _list_notes(report: ExtractionReport, options: argparse.Namespace, suggestion: str) -> Iterator[str]:
    """Yield the notes for standard error: what was written, masked or left out."""
    if not report.selected_count:
        in_namespace = f" in the namespace {options.namespace}" if options.namespace else ""
        wanted = options.what or "object"
        yield Advice(
            f"This backup has no {wanted}{in_namespace}.", suggestion, _suggest_listing(options.backup)
        )
    if report.document_count and options.file:
        yield f"Wrote {format_large_count(report.document_count, 'object')} to {options.file}."
    if report.unselected_kinds:
        yield (
            "Only the built-in kind was selected. For a custom kind of the same name, "
            f"specify {' or '.join(report.unselected_kinds)}."
        )
    if report.masked_count:
        yield (
            f"Secrets are masked in {format_large_count(report.masked_count, 'object')}, "
            "so do not apply those. "
            "To include the secrets, add --with-secrets --file FILE"
        )
    if report.owned_count:
        yield (
            f"Found {format_large_count(report.owned_count, 'object')} with ownerReferences. Once applied, "
            "such an object is deleted by Kubernetes if its owner is gone or was recreated."
        )
    for message, omission in report.omissions.items():
        hidden_count = omission.count - len(omission.names)
        more = f" and {format_number(hidden_count)} more" if hidden_count else ""
        yield f"{', '.join(map(str, omission.names))}{more}. {message}"
