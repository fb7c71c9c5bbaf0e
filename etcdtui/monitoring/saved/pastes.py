"""Finds the pastes among loose files, reads their last moment, and names the rest."""

import gzip
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import combinations
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.model.sources.pasted_output import OutputKind, PastedOutput
from etcdtui.monitoring.logs.saved_file import READ_ERRORS, detect_encoding
from etcdtui.monitoring.saved.files import SavedFiles, format_path
from etcdtui.monitoring.saved.kinds import DOCUMENT_SUFFIXES, TEXTS, FileKind
from etcdtui.openshift.logs.saved_layout import PackedFile
from etcdtui.openshift.must_gather.layout import FileRole
from etcdtui.openshift.must_gather.members import EtcdInfo
from etcdtui.openshift.must_gather.saved_api import SavedApi
from etcdtui.openshift.pastes.oc_lines import build_operators
from etcdtui.openshift.pastes.outputs import (
    Output,
    combine_outputs,
    convert_answers,
    find_last_moment,
)
from etcdtui.openshift.pastes.splitting import MAX_ENDPOINTS, Paste, split_paste
from etcdtui.text import join_with_and, sanitize

MAX_PASTE_BYTES = 1024**2  # A larger file is read as one kind.
MAX_SPLIT_BYTES = 16 * 1024**2  # of all files together
_MAX_NAMED_PARTS = 4


def split_pastes(files: SavedFiles, paths: Iterable[Path], *, needs_logs: bool) -> None:
    """Record the parts of each text, and correct the kind that its first bytes suggested."""
    remaining_bytes = MAX_SPLIT_BYTES
    for path in (path for path in paths if files.loose.get(path) in TEXTS):
        with suppress(*READ_ERRORS):  # The reader of its kind reports it.
            limit = min(MAX_PASTE_BYTES, remaining_bytes)
            content = files.read_start(path, limit + 1)
            if len(content) <= limit:
                remaining_bytes -= len(content)
                _record_paste(files, path, split_paste(content.decode(detect_encoding(content), "replace")))
            elif not needs_logs:
                _report_long_text(files, path, limit)


def _report_long_text(files: SavedFiles, path: Path, limit: int) -> None:
    """Logs and objects have higher limits, so a file that may be one of those is still read as such."""
    kind = files.loose[path]
    if kind is FileKind.LOG or path.suffix.lower() in DOCUMENT_SUFFIXES:
        return
    if kind is FileKind.DOCUMENTS:
        result = "only its YAML and JSON were read"
    elif is_named_log(path):
        result = "it was read only as a log"
    else:
        result, files.loose[path] = "it was not read", FileKind.LONG_TEXT
    reason = f"exceeds the limit of {MAX_PASTE_BYTES // 1024**2} MiB for a text"
    step = f"Pass only the part that matters, or its end, which tail -c {MAX_PASTE_BYTES} prints."
    if limit < MAX_PASTE_BYTES:
        reason = f"exceeds the limit of {MAX_SPLIT_BYTES // 1024**2} MiB for all texts together"
        step = "Pass it alone."
    files.left_out[path] = f"{reason}, so {result}. {step}"


def is_named_log(path: Path) -> bool:
    """A log may start with anything."""
    return ".log" in path.name.lower()


def _record_paste(files: SavedFiles, path: Path, paste: Paste) -> None:
    # etcd's container runs etcdctl member list before it starts etcd.
    is_start_script = {output.kind for output in paste.outputs} <= {OutputKind.MEMBERS, OutputKind.ERROR}
    if paste.outputs and is_start_script and paste.log_lines and not paste.has_commands:
        paste.start_script_line = paste.outputs[0].first_line
        paste.outputs.clear()
    kind = files.loose[path]
    has_yaml = any(line.startswith("apiVersion: ") for line in paste.document_lines)
    if paste.outputs or has_yaml or kind is FileKind.DOCUMENTS:
        files.loose[path], files.pastes[path] = FileKind.DOCUMENTS, paste
    elif paste.log_lines and (kind is not FileKind.LOG or paste.is_log_indented):
        files.pastes[path] = paste
    elif paste.start_script_line:
        files.pastes[path] = replace(paste, is_whole_log=True, unread_lines=[])
    if path in files.pastes or path in files.given:
        files.texts[path] = paste


def select_log_content(files: SavedFiles, path: Path, *, keeps_text: bool) -> PackedFile | None:
    """Return a file as the log reader takes it. Of a paste, that is only its log.

    ``keeps_text`` is for the log view, which also shows the lines that it does not know.
    """
    paste = files.pastes.get(path)
    if (
        paste is None
        or paste.is_whole_log
        or not paste.log_lines
        or (keeps_text and not paste.is_log_indented)
    ):
        return files.packed[path]
    content = "\n".join(paste.log_lines).encode()
    return PackedFile(gzip.compress(content, 1), len(content), files.get_modification_time(path))


def load_pasted_output(files: SavedFiles, api: SavedApi, answers: EtcdInfo) -> PastedOutput | None:
    """Combine the pastes with etcdctl's loose JSON ``answers``. Raises ConfigError if they contradict."""
    outputs = {"the JSON": list(convert_answers(answers))}
    has_gaps = False
    for path, paste in files.pastes.items():
        start = find_last_moment(paste.outputs)
        notes = list(_describe_gaps(paste, start))
        if paste.outputs and files.select(FileRole.ETCD_INFO):
            notes = ["has output as text, and the must-gather was read instead. To read it, pass it alone."]
        else:
            outputs[format_path(path)] = paste.outputs[start:]
        has_gaps |= bool(notes or paste.unread_lines)
        if notes:
            files.left_out[path] = " It ".join(filter(None, (files.left_out.get(path), *notes)))
    chosen = [output for group in outputs.values() for output in group]
    is_only_json = len(chosen) == len(outputs["the JSON"])
    is_complete = is_only_json and answers.members and answers.statuses and answers.health
    if not chosen or (is_complete and not any(paste.has_unread_fault for paste in files.pastes.values())):
        return None
    _require_one_moment([(name, output) for name, group in outputs.items() for output in group], is_only_json)
    pasted = combine_outputs(chosen, has_gaps=has_gaps or bool(files.problems))
    saved_names = api.list_names("clusteroperators")
    for operator in build_operators(pasted.rows):
        if operator["metadata"]["name"] not in saved_names:
            api.add_document(operator)
    return pasted


def _require_one_moment(outputs: Sequence[tuple[str, Output]], is_only_json: bool) -> None:
    hint = "Pass only the newest output of one cluster to --from."
    if sum(len(output.endpoints) or 1 for _, output in outputs) > 2 * MAX_ENDPOINTS:
        raise ConfigError("The files have too many outputs for one moment.", hint)
    for (name, output), (other_name, other) in combinations(outputs, 2):
        # Only the outputs of one file are known to be in order.
        differs = other.contradicts(output) or (name != other_name and output.contradicts(other))
        if differs and not is_only_json:
            raise ConfigError(
                f"There are different answers of {other.kind} in {name} and {other_name}.", hint
            )


def _describe_gaps(paste: Paste, start: int) -> Iterator[str]:
    """Yield predicates of the file. They quote no unread line, which could be a secret."""
    if start:
        faults = [fault for output in paste.outputs[:start] for fault in output.list_faults()]
        alarms = (f"alarm {kind}" for kind in combine_outputs(paste.outputs[:start], has_gaps=True).alarms)
        faults = list(dict.fromkeys((*alarms, *faults)))  # Alarms come first, because the list is cut.
        shown = f" ({sanitize('; '.join(faults), 120)})" if faults else ""
        yield f"has output of another moment or cluster before line {paste.outputs[start].first_line}{shown}."
    if paste.outputs and paste.last_change_line:
        yield f"changes the cluster in line {paste.last_change_line}, and shows only the state before that."
    if paste.disarmed_alarms:
        yield f"shows that {join_with_and(sorted(paste.disarmed_alarms))} had been raised and disarmed."
    if paste.start_script_line:
        yield (
            f"has output from line {paste.start_script_line} on that may date from etcd's start."
            " If it is current, pass it without the log."
        )
    if numbers := [number for number in paste.unread_lines if number not in paste.quoted_lines]:
        yield f"has text that was not read in {_format_line_ranges(numbers)}."


def _format_line_ranges(numbers: Sequence[int]) -> str:
    unread = set(numbers)
    firsts = [number for number in numbers if number - 1 not in unread]
    lasts = [number for number in numbers if number + 1 not in unread]
    ranges = [f"{a}-{b}" if a < b else str(a) for a, b in zip(firsts, lasts, strict=True)]
    if len(ranges) > _MAX_NAMED_PARTS:
        ranges[_MAX_NAMED_PARTS:] = ["later ones"]
    return f"{'line' if len(numbers) == 1 else 'lines'} {join_with_and(ranges)}"
