"""The results of the doctor's checks. The enum values are public and never change."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum


class Topic(StrEnum):
    """What is checked, in the order of the output."""

    API = "api"
    RIGHTS = "rights"
    EXEC = "exec"
    SSH = "ssh"
    SUDO = "sudo"
    SCRIPTS = "scripts"
    JOBS = "jobs"
    ROOM = "room"
    LOCAL = "local"
    STORE = "store"
    KEY = "key"
    BACKUP = "backup"
    REHEARSAL = "rehearsal"


class State(StrEnum):
    OK = "ok"
    FAILED = "failed"
    UNCHECKED = "unchecked"
    UNCONFIGURED = "unconfigured"


class Code(StrEnum):
    """What a check found. The codes for backups are the same as those of the findings."""

    OK = "ok"
    NOT_CONFIGURED = "not-configured"
    NEEDS_WRITE = "needs-write"
    NO_ANSWER = "no-answer"
    BAD_CONFIGURATION = "bad-configuration"
    UNREACHABLE = "unreachable"
    CONNECTION_REFUSED = "connection-refused"
    LOGIN_REFUSED = "login-refused"
    RIGHT_MISSING = "right-missing"
    HOST_KEY_UNKNOWN = "host-key-unknown"
    HOST_KEY_CHANGED = "host-key-changed"
    SUDO_REFUSED = "sudo-refused"
    SCRIPT_MISSING = "script-missing"
    SCRIPT_UNKNOWN = "script-unknown"
    HOST_UNFIT = "host-unfit"
    FOLDER_UNTRUSTED = "folder-untrusted"
    FOLDER_UNWRITABLE = "folder-unwritable"
    DISK_FULL = "disk-full"
    LOCATION_UNLISTED = "location-unlisted"
    UPLOAD_MISSING = "upload-missing"
    WRONG_KEY = "wrong-key"
    BACKUP_MISSING = "backup-missing"
    BACKUP_UNVERIFIED = "backup-unverified"
    BACKUP_OLD = "backup-old"
    BACKUP_AGE_UNKNOWN = "backup-age-unknown"
    BACKUP_NOT_OFF_CLUSTER = "backup-not-off-cluster"
    REHEARSAL_MISSING = "rehearsal-missing"
    REHEARSAL_OLD = "rehearsal-old"
    REHEARSAL_FAILED = "rehearsal-failed"


_STATES = {
    Code.OK: State.OK,
    Code.NOT_CONFIGURED: State.UNCONFIGURED,
    Code.NEEDS_WRITE: State.UNCHECKED,
    Code.NO_ANSWER: State.UNCHECKED,
}
SOUND = 0
BROKEN = 1
UNKNOWN = 3


@dataclass(frozen=True, slots=True)
class Result:
    """The result of one check.

    ``subjects`` are the hosts, stores or procedures that ``message`` is about. ``commands`` belong to the
    ``remedy``. ``blocked`` lists the topics that could not be checked because of this result.
    """

    topic: Topic
    code: Code
    sentence: str
    cure: str = ""
    commands: tuple[tuple[str, ...], ...] = ()
    details: tuple[str, ...] = ()
    subjects: tuple[str, ...] = ()
    blocked: tuple[Topic, ...] = ()

    @property
    def state(self) -> State:
        return _STATES.get(self.code, State.FAILED)


def attribute(subject: str, results: Iterable[Result]) -> list[Result]:
    return [replace(result, subjects=(subject,)) for result in results]


def merge(results: Iterable[Result]) -> tuple[Result, ...]:
    """Merge results that differ only in their subjects and details, and sort them by topic."""
    merged: dict[Result, Result] = {}
    for result in results:
        kind = replace(result, subjects=(), details=())
        first = merged.get(kind, kind)
        details = tuple(dict.fromkeys(first.details + result.details))
        merged[kind] = replace(kind, subjects=first.subjects + result.subjects, details=details)
    return tuple(sorted(merged.values(), key=lambda result: list(Topic).index(result.topic)))


def blame_api(results: Sequence[Result]) -> list[Result]:
    """If the API check failed, fold the host checks that depend only on the API into its result."""
    api = next((r for r in results if r.topic is Topic.API and r.state is State.FAILED), None)
    if api is None:
        return list(results)
    effects = [
        r
        for r in results
        if r.code is Code.NO_ANSWER and (r.topic is Topic.EXEC or (r.topic is Topic.SSH and not r.subjects))
    ]
    blocked = (*api.blocked, *(topic for effect in effects for topic in (effect.topic, *effect.blocked)))
    rest = (result for result in results if result is not api and result not in effects)
    return [replace(api, blocked=tuple(dict.fromkeys(blocked))), *rest]


def choose_exit_code(results: Iterable[Result]) -> int:
    """Return the exit code for these results.

    Checks that would need a write are ignored. Otherwise every run would end as unknown.
    """
    codes = {result.code for result in results}
    if codes - _STATES.keys():
        return BROKEN
    return UNKNOWN if Code.NO_ANSWER in codes else SOUND
