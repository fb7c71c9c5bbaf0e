"""Parses the objects and etcdctl's answers among saved files. A file that cannot be read is reported."""

import json
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from decimal import Decimal
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple

from etcdtui.errors import ConfigError, UnexpectedOutput
from etcdtui.etcd import etcdctl_output
from etcdtui.model.cluster.measurements.prometheus_data import FiringAlert
from etcdtui.model.sources.pasted_output import PastedOutput
from etcdtui.model.sources.quoted_message import QuotedMessage
from etcdtui.monitoring.logs.saved_file import READ_ERRORS
from etcdtui.monitoring.saved.files import SavedFiles, format_path
from etcdtui.monitoring.saved.kinds import DOCUMENT_SUFFIXES
from etcdtui.monitoring.saved.pastes import load_pasted_output
from etcdtui.monitoring.saved.quotes import collect_quotes
from etcdtui.openshift.json_values import dict_at, text_at
from etcdtui.openshift.must_gather.alerts import parse_firing_alerts
from etcdtui.openshift.must_gather.collection_time import parse_timestamp_file
from etcdtui.openshift.must_gather.documents import InvalidSyntax, parse_documents
from etcdtui.openshift.must_gather.layout import FileRole
from etcdtui.openshift.must_gather.members import EtcdInfo
from etcdtui.openshift.must_gather.saved_api import SavedApi, guess_resource
from etcdtui.openshift.pastes.outputs import find_last_moment
from etcdtui.text import describe_exception, join_with_and

_ETCD_INFO_PARSERS: dict[str, tuple[str, Callable[[str], Any]]] = {
    "member_list": ("members", etcdctl_output.parse_member_list),
    "endpoint_status": ("statuses", etcdctl_output.parse_status_entries),
    "endpoint_health": ("health", etcdctl_output.parse_endpoint_health),
    "alarm_list": ("alarms", etcdctl_output.parse_alarm_list),
}
_EXCERPT_REASON = "it quotes only a part of an object. To have one read, pass the whole output of oc get"
_LONG_ID_PATTERN = re.compile(r'"(?:ID|member_id|cluster_id)": (\d{18,20})\b')
_FIELDS_BY_COMMAND = {
    "member_list": {"header", "members"},
    "endpoint_status": {"Endpoint", "Status"},
    "endpoint_health": {"endpoint", "health"},
    "alarm_list": {"alarms"},
}


class Contents(NamedTuple):
    api: SavedApi
    info: EtcdInfo
    has_documents: bool
    pasted: PastedOutput | None
    quotes: tuple[QuotedMessage, ...]


def load_contents(files: SavedFiles) -> Contents:
    """Raises ConfigError if answers differ."""
    api, answers = _load_documents(files)
    info = answers.info
    has_documents = bool(files.known) or not api.is_empty or bool(answers.by_field)
    quotes = collect_quotes(files, searches_documents=not has_documents)
    if files.select(FileRole.ETCD_INFO):
        reason = "has answers of etcdctl, and those of the must-gather were read instead."
    elif 0 < _find_highest_revision(info) < _find_last_change_of_etcd(api):
        reason = "has answers of etcdctl that are older than the objects. To read it, pass it without them."
    elif any(find_last_moment(paste.outputs) for paste in files.pastes.values()):
        reason = "has answers of etcdctl as JSON, which may be of an earlier moment."
    else:
        return Contents(api, info, has_documents, load_pasted_output(files, api, info), quotes)
    files.left_out |= dict.fromkeys(answers.paths.values(), reason)
    info = _load_etcd_info(files)
    return Contents(api, info, has_documents, load_pasted_output(files, api, EtcdInfo()), quotes)


def load_objects_and_revision(files: SavedFiles) -> tuple[SavedApi, int]:
    """Return what dates the files. The revision is the highest in a member's status, or 0."""
    api, answers = _load_documents(files)
    return api, max(map(_find_highest_revision, (answers.info, _load_etcd_info(files))))


def _load_documents(files: SavedFiles) -> tuple[SavedApi, _LooseAnswers]:
    api, answers = _load_objects(files), _LooseAnswers()
    for path in files.loose:
        paste, content = files.pastes.get(path), None
        reason = "has none of the objects and answers of etcdctl that etcdtui reads."
        if paste and (paste.outputs or paste.log_lines):
            content = "\n".join(paste.document_lines if paste.has_documents else ()).encode()
            reason = "has YAML or JSON of a kind that etcdtui does not read."
        if _parse_file(files, path, partial(_add_loose_file, api, answers, path), content) is False:
            files.left_out.setdefault(path, reason)
    return api, answers


def _find_highest_revision(info: EtcdInfo) -> int:
    return max((status.revision for _, status in info.statuses), default=0)


@dataclass
class _LooseAnswers:
    by_field: dict[str, Any] = field(default_factory=dict)  # of EtcdInfo
    paths: dict[str, Path] = field(default_factory=dict)

    @property
    def info(self) -> EtcdInfo:
        return EtcdInfo(**self.by_field, were_all_queried=False)

    def add(self, command: str, document: Any, path: Path) -> None:
        name, parse = _ETCD_INFO_PARSERS[command]
        answer = parse(json.dumps(document))
        if _has_rounded_ids(document):
            raise UnexpectedOutput("its IDs are rounded, as by jq. Save etcdctl's output unchanged")
        first_path = self.paths.setdefault(name, path)
        if self.by_field.setdefault(name, answer) != answer:
            names = join_with_and(sorted({format_path(first_path), format_path(path)}))
            raise ConfigError(
                f"There are different answers of etcdctl {command.replace('_', ' ')} in {names}.",
                "Pass only the newest one to --from. With --cluster, one answer covers all members.",
            )


def _add_loose_file(api: SavedApi, answers: _LooseAnswers, path: Path, content: bytes) -> bool:
    """Return whether the file has anything that is needed."""
    own_objects, has_answer = SavedApi(), False
    resource = guess_resource(path.as_posix())
    for document in parse_documents(content):
        if command := _identify_command(document):
            answers.add(command, document, path)
            has_answer = True
        else:
            _add_documents(api, resource, [document])
            _add_documents(own_objects, resource, [document])
            # Without an alarm, etcdctl prints no list.
            has_answer |= isinstance(document, dict) and document.keys() <= {"header"}
    return has_answer or own_objects != SavedApi()


def _has_rounded_ids(document: Any) -> bool:
    """Before version 1.7, jq keeps 17 digits. Such IDs would seem to be another cluster's."""
    ids = {int(digits) for digits in _LONG_ID_PATTERN.findall(json.dumps(document))}
    return len(ids) > 1 and all(Decimal(repr(float(number))) == number for number in ids)


def _identify_command(document: Any) -> str:
    """Return which command of etcdctl prints such a document, or ""."""
    is_list = isinstance(document, list) and bool(document)
    fields = dict_at(document[0] if is_list else document).keys()
    return next((command for command, needed in _FIELDS_BY_COMMAND.items() if fields >= needed), "")


def _find_last_change_of_etcd(api: SavedApi) -> int:
    """Return the revision at which etcd's pods or its operator's report last changed, or 0."""
    operators = (
        item for item in api.list_objects("clusteroperators") if text_at(item, "metadata", "name") == "etcd"
    )
    items = (*operators, *api.list_objects("etcds"), *api.list_objects("pods"))
    versions = (text_at(item, "metadata", "resourceVersion") for item in items)
    return max((int(version) for version in versions if re.fullmatch("[0-9]{1,19}", version)), default=0)


def _add_documents(api: SavedApi, resource: str, documents: Iterable[Any]) -> None:
    for document in documents:
        for item in document if isinstance(document, list) else [document]:
            api.add_document(item, resource)


def _load_objects(files: SavedFiles) -> SavedApi:
    api = SavedApi()

    def add_file(resource: str, content: bytes) -> bool:
        _add_documents(api, resource, parse_documents(content))
        return True

    is_cut_off = cache(files.is_cut_off)
    listed: set[tuple[str, str]] = set()
    # A must-gather has many objects twice: in a list, and each in a file of its own.
    for path, file in sorted(files.select(FileRole.OBJECTS).items(), key=lambda item: not item[1].is_list):
        if (file.root, file.name) in listed:
            continue
        if not _parse_file(files, path, partial(add_file, file.name)) or is_cut_off(file.root):
            api.mark_incomplete(file.name)
        elif file.is_list and api.is_listed(file.name):
            listed.add((file.root, file.name))
    return api


def _load_etcd_info(files: SavedFiles) -> EtcdInfo:
    answers = {}
    for path, file in files.select(FileRole.ETCD_INFO).items():
        name, parse = _ETCD_INFO_PARSERS[file.name]
        if answer := _parse_file(files, path, partial(_parse_text, parse)):
            answers[name] = answer
    return EtcdInfo(**answers)


def load_collection_time(files: SavedFiles) -> float | None:
    parse = partial(_parse_text, parse_timestamp_file)
    times = (_parse_file(files, path, parse) for path in files.select(FileRole.TIMESTAMP))
    return max(filter(None, times), default=None)


def load_alerts(files: SavedFiles, now: float) -> tuple[FiringAlert, ...] | None:
    for path in files.select(FileRole.ALERTS):
        return _parse_file(files, path, lambda content: parse_firing_alerts(_parse_one(content), now))
    return None


def _parse_one(content: bytes) -> Any:
    return next(iter(parse_documents(content)), None)


def _parse_text[T](parse: Callable[[str], T], content: bytes) -> T:
    return parse(content.decode("utf-8-sig", "replace"))


def _parse_file[T](
    files: SavedFiles, path: Path, parse: Callable[[bytes], T], content: bytes | None = None
) -> T | None:
    """Return None for an empty file too, which is what a failed command leaves."""
    try:
        content = files.read(path) if content is None else content
        return parse(content) if content.strip() else None
    except UnexpectedOutput as error:
        text = files.texts.get(path)
        is_in_prose = text and text.unread_lines and path.suffix.lower() not in DOCUMENT_SUFFIXES
        is_excerpt = is_in_prose and isinstance(error, InvalidSyntax)
        files.report_unreadable(path, _EXCERPT_REASON if is_excerpt else error.message)
    except READ_ERRORS as error:
        files.report_unreadable(path, describe_exception(error))
    return None
