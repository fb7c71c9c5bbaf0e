"""Parses the objects and etcdctl's answers among saved files. A file that cannot be read is reported."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import etcdctl_output
from etcdtui.model.cluster.measurements.prometheus_data import FiringAlert
from etcdtui.monitoring.logs.saved_file import READ_ERRORS
from etcdtui.monitoring.saved.files import SavedFiles
from etcdtui.openshift.must_gather.alerts import parse_firing_alerts
from etcdtui.openshift.must_gather.collection_time import parse_timestamp_file
from etcdtui.openshift.must_gather.documents import parse_documents
from etcdtui.openshift.must_gather.layout import FileRole
from etcdtui.openshift.must_gather.members import EtcdInfo
from etcdtui.openshift.must_gather.saved_api import SavedApi, guess_resource
from etcdtui.text import describe_exception

T = TypeVar("T")

_ETCD_INFO_PARSERS: dict[str, tuple[str, Callable[[str], Any]]] = {
    "member_list": ("members", etcdctl_output.parse_member_list),
    "endpoint_status": ("statuses", etcdctl_output.parse_status_entries),
    "endpoint_health": ("health", etcdctl_output.parse_endpoint_health),
    "alarm_list": ("alarms", etcdctl_output.parse_alarm_list),
}


def load_objects(files: SavedFiles) -> SavedApi:
    api = SavedApi()

    def add_documents(resource: str, content: bytes) -> bool:
        for document in parse_documents(content):
            for item in document if isinstance(document, list) else [document]:
                api.add_document(item, resource)
        return True

    listed: set[tuple[str, str]] = set()
    # A must-gather has many objects twice: in a list, and each in a file of its own.
    for path, file in sorted(files.select(FileRole.OBJECTS).items(), key=lambda item: not item[1].is_list):
        if (file.root, file.name) in listed:
            continue
        if not _parse_file(files, path, partial(add_documents, file.name)) or files.is_cut_off:
            api.mark_incomplete(file.name)
        elif file.is_list and api.is_listed(file.name):
            listed.add((file.root, file.name))
    for path in files.loose:
        _parse_file(files, path, partial(add_documents, guess_resource(path.as_posix())))
    return api


def load_etcd_info(files: SavedFiles) -> EtcdInfo:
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


def _parse_text(parse: Callable[[str], T], content: bytes) -> T:
    return parse(content.decode("utf-8-sig", "replace"))


def _parse_file(files: SavedFiles, path: Path, parse: Callable[[bytes], T]) -> T | None:
    """Return None for an empty file too, which is what a failed command leaves."""
    try:
        content = files.read(path)
        return parse(content) if content.strip() else None
    except UnexpectedOutput as error:
        files.report_unreadable(path, error.message)
    except READ_ERRORS as error:
        files.report_unreadable(path, describe_exception(error))
    return None
