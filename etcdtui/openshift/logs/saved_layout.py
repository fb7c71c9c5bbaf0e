"""Tells from its path which log a saved file is, as in a must-gather or a copy of /var/log/pods."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.model.logs.request import LogSource

_MUST_GATHER_PATTERN = re.compile(
    r"/etcd-([^/]+)/etcd/etcd/logs/(current|previous|rotated/[^/]+?)(?:\.insecure)?\.log[^/]*$"
)
_POD_LOGS_PATTERN = re.compile(r"/openshift-etcd_etcd-([^/_]+)_[^/]+/etcd/\d+\.log[^/]*$")
_JOURNAL_PATTERN = re.compile(r"/host_service_logs/masters/(kubelet|crio)_service\.log(?:\.gz)?$")
_SUFFIX_PATTERN = re.compile(r"(?:\.(?:log(?:[.-][\d-]+)?|txt|jsonl?)(?:\.gz)?|\.gz)$", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class SavedLog:
    """A file with a log. Without a ``source``, its layout is unknown, and its name stands for its host."""

    path: Path
    host: str
    source: LogSource | None = None

    def belongs_to(self, source: LogSource) -> bool:
        if source is LogSource.ETCD:
            return self.source is None or not self.source.is_journal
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
    return None


def has_log_suffix(path: Path) -> bool:
    return _SUFFIX_PATTERN.search(path.name) is not None


def name_unknown_logs(paths: Sequence[Path]) -> list[SavedLog]:
    """Name the host of each file after the file, with its directory if the files are in different ones."""
    names = [_SUFFIX_PATTERN.sub("", path.name) or path.name for path in paths]
    if len({(path.parent, name) for path, name in zip(paths, names, strict=True)}) > len(set(names)):
        names = [f"{path.parent.name}/{name}" for path, name in zip(paths, names, strict=True)]
    return [SavedLog(path, name) for path, name in zip(paths, names, strict=True)]
