"""Tells from its path which log a saved file is, as in a must-gather or a copy of /var/log/pods."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from etcdtui.model.logs.request import LogSource

_MUST_GATHER_PATTERN = re.compile(
    r"/etcd-([^/]+)/etcd/etcd/logs/(current|previous|rotated/[^/]+?)(?:\.insecure)?\.log[^/]*$"
)
_POD_LOGS_PATTERN = re.compile(r"/openshift-etcd_etcd-([^/_]+)_[^/]+/etcd/(\d{1,9})\.log[^/]*$")
_JOURNAL_PATTERN = re.compile(r"/host_service_logs/masters/(kubelet|crio)_service\.log(?:\.gz)?$")
# The installer's log bundle names a host by its address.
_BUNDLE_PATTERN = re.compile(
    r"/(?:bootstrap|control-plane/([^/]+))/"
    r"(?:containers/etcd(?:-member)?-[0-9a-f]{12,64}|journals/(kubelet|crio))\.log(?:\.gz)?$"
)
_SUFFIX_PATTERN = re.compile(r"(?:\.(?:log(?:[.-][\d-]+)?|txt|jsonl?)(?:\.gz)?|\.gz)$", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class PackedFile:
    """A file from an archive."""

    gzipped: bytes = field(repr=False)
    size: int
    modified_at: float


@dataclass(frozen=True, slots=True)
class SavedLog:
    """A file with a log. Without a ``source``, its layout is unknown, and its name stands for its host.

    Without a ``host``, its lines name their hosts.
    """

    path: Path
    host: str
    source: LogSource | None = None
    packed: PackedFile | None = field(default=None, compare=False)
    uses_journal_hosts: bool = False  # for the lines that name one

    def belongs_to(self, source: LogSource) -> bool:
        if self.source is None:
            return True
        if source is LogSource.ETCD:
            return not self.source.is_journal
        return self.source is source


def recognize_log(path: Path) -> SavedLog | None:
    """Return the log that this absolute path holds in a known layout, or None."""
    text = path.as_posix()
    if match := _MUST_GATHER_PATTERN.search(text):
        return SavedLog(path, match[1], LogSource.PREVIOUS if match[2] == "previous" else LogSource.ETCD)
    if match := _POD_LOGS_PATTERN.search(text):
        return SavedLog(path, match[1], LogSource.ETCD)
    if match := _JOURNAL_PATTERN.search(text):
        return SavedLog(path, "", LogSource(match[1]))  # Its lines name their hosts.
    if match := _BUNDLE_PATTERN.search(text):
        if match[2]:
            return SavedLog(path, "", LogSource(match[2]))
        return SavedLog(path, match[1] or "bootstrap", LogSource.ETCD)
    return None


def is_known_log(path: str) -> bool:
    """Like ``recognize_log``, for an absolute POSIX path. It is quick enough for every file of an archive."""
    return bool(find_place_in_layout(path)) and has_log_suffix(path)


def find_place_in_layout(path: str) -> str:
    """Return the end of a known log's path, which all copies of that log share, or ""."""
    if "/etcd" not in path and "/kubelet" not in path and "/crio" not in path:
        return ""
    patterns = (_MUST_GATHER_PATTERN, _POD_LOGS_PATTERN, _JOURNAL_PATTERN, _BUNDLE_PATTERN)
    return next((match[0] for pattern in patterns if (match := pattern.search(path))), "")


def mark_previous_logs(saved_logs: Sequence[SavedLog]) -> list[SavedLog]:
    """In a copy of /var/log/pods, mark the files with a pod's second-highest number as its previous log."""
    numbers = {
        saved_log.path: int(match[2])
        for saved_log in saved_logs
        if (match := _POD_LOGS_PATTERN.search(saved_log.path.as_posix()))
    }

    def is_previous(path: Path) -> bool:
        pod_numbers = sorted({number for other, number in numbers.items() if other.parent == path.parent})
        return path in numbers and pod_numbers[-2:-1] == [numbers[path]]

    return [
        replace(saved_log, source=LogSource.PREVIOUS) if is_previous(saved_log.path) else saved_log
        for saved_log in saved_logs
    ]


def has_log_suffix(name: str) -> bool:
    return _SUFFIX_PATTERN.search(name) is not None


def name_unknown_logs(paths: Sequence[Path]) -> list[SavedLog]:
    """Name the host of each file after the file, with its directory if the files are in different ones."""
    names = [_SUFFIX_PATTERN.sub("", path.name) or path.name for path in paths]
    if len({(path.parent, name) for path, name in zip(paths, names, strict=True)}) > len(set(names)):
        names = [f"{path.parent.name}/{name}" for path, name in zip(paths, names, strict=True)]
    return [SavedLog(path, name) for path, name in zip(paths, names, strict=True)]
