"""The results of the doctor's checks. The enum values are public and never change."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.guidance.public_code import PublicCode
from etcdtui.text import join_with_and


class Topic(StrEnum):
    """What is checked, in the order of the output."""

    API = "api"
    PERMISSIONS = "rights"
    EXEC = "exec"
    SSH = "ssh"
    SUDO = "sudo"
    SCRIPTS = "scripts"
    JOBS = "jobs"
    DISK_SPACE = "room"
    LOCAL = "local"
    STORE = "store"
    KEY = "key"
    BACKUP = "backup"
    REHEARSAL = "rehearsal"


class DoctorState(StrEnum):
    OK = "ok"
    FAILED = "failed"
    WARNING = "warning"
    UNCHECKED = "unchecked"
    UNCONFIGURED = "unconfigured"


class DoctorCode(PublicCode):
    """What a check found. The codes for backups are the same as those of the findings."""

    OK = "ok", "the check has passed"
    NOT_CONFIGURED = "not-configured", "an optional part is not set up"
    NEEDS_WRITE = "needs-write", "only a change could tell, and doctor makes none"
    NO_ANSWER = "no-answer", "the check got no usable answer"
    BAD_CONFIGURATION = "bad-configuration", "a setting or the kubeconfig cannot be used"
    UNREACHABLE = "unreachable", "the host, the API or etcd's pod cannot be reached"
    CONNECTION_REFUSED = "connection-refused", "the host refuses the SSH connection"
    LOGIN_REFUSED = "login-refused", "the host or the API does not accept the login"
    PERMISSION_MISSING = "right-missing", "the login lacks a permission that a procedure needs"
    HOST_KEY_UNKNOWN = "host-key-unknown", "the host's SSH key is not trusted yet"
    HOST_KEY_CHANGED = "host-key-changed", "the host's SSH key is not the trusted one"
    SUDO_REFUSED = "sudo-refused", "commands cannot be run as root"
    SCRIPT_MISSING = "script-missing", "one of OpenShift's scripts is missing"
    SCRIPT_UNKNOWN = "script-unknown", "the restore script is not recognised"
    HOST_UNFIT = "host-unfit", "a restore would fail on this host"
    DIRECTORY_UNTRUSTED = "folder-untrusted", "the directory for jobs is not safe to use"
    DIRECTORY_UNWRITABLE = "folder-unwritable", "a directory cannot be written"
    DISK_FULL = "disk-full", "there is too little free space"
    LOCATION_UNLISTED = "location-unlisted", "the backups in a store cannot be listed"
    UPLOAD_MISSING = "upload-missing", "a store lacks a backup that it should have"
    WRONG_KEY = "wrong-key", "the configured key does not decrypt the backups"
    BACKUP_MISSING = "backup-missing", "no usable backup was found"
    BACKUP_UNVERIFIED = "backup-unverified", "no usable backup has been verified"
    BACKUP_OLD = "backup-old", "the last backup is too old, or from before a restore or an update"
    BACKUP_AGE_UNKNOWN = "backup-age-unknown", "the last backup is dated in the future"
    BACKUP_NOT_OFF_CLUSTER = "backup-not-off-cluster", "no recent backup has a copy off the cluster"
    REHEARSAL_MISSING = "rehearsal-missing", "no restore has been rehearsed"
    REHEARSAL_OLD = "rehearsal-old", "the last rehearsal is too old"
    REHEARSAL_FAILED = "rehearsal-failed", "the last rehearsal has failed"


_STATE_BY_CODE = {
    DoctorCode.OK: DoctorState.OK,
    DoctorCode.NOT_CONFIGURED: DoctorState.UNCONFIGURED,
    DoctorCode.REHEARSAL_MISSING: DoctorState.WARNING,
    DoctorCode.REHEARSAL_OLD: DoctorState.WARNING,
    DoctorCode.NEEDS_WRITE: DoctorState.UNCHECKED,
    DoctorCode.NO_ANSWER: DoctorState.UNCHECKED,
}
STATE_SYMBOLS = {
    DoctorState.OK: "✓",
    DoctorState.FAILED: "✗",
    DoctorState.WARNING: "▲",
    DoctorState.UNCHECKED: "?",
    DoctorState.UNCONFIGURED: "–",
}
STATE_LABELS = {
    DoctorState.FAILED: "failed",
    DoctorState.WARNING: "warning",
    DoctorState.UNCHECKED: "not checked",
    DoctorState.UNCONFIGURED: "not set up",
    DoctorState.OK: "ok",
}
EXIT_CHECKS_PASSED = 0
EXIT_CHECKS_FAILED = 1
EXIT_CHECKS_UNKNOWN = 3


@dataclass(frozen=True, slots=True)
class DoctorResult:
    """The result of one check.

    ``subjects`` are the hosts, stores or procedures that ``message`` is about. ``commands`` belong to the
    ``remedy``. ``blocked`` lists the topics that could not be checked because of this result.
    """

    topic: Topic
    code: DoctorCode
    message: str
    remedy: str = ""
    commands: tuple[tuple[str, ...], ...] = ()
    details: tuple[str, ...] = ()
    subjects: tuple[str, ...] = ()
    blocked: tuple[Topic, ...] = ()

    @property
    def state(self) -> DoctorState:
        return _STATE_BY_CODE.get(self.code, DoctorState.FAILED)

    def describe(self, hosts: Collection[str]) -> str:
        """Return the message after its subjects, which are not named one by one if they are all ``hosts``."""
        covers_all_hosts = len(hosts) > 1 and set(self.subjects) == set(hosts)
        subject = f"All {len(hosts)} hosts" if covers_all_hosts else join_with_and(self.subjects)
        return f"{subject}: {self.message}" if subject else self.message


@dataclass(frozen=True, slots=True)
class Checkup:
    """The results so far, and the checks that are still running. ``hosts`` is empty unless all are known."""

    results: tuple[DoctorResult, ...] = ()
    pending: tuple[Topic, ...] = ()
    hosts: frozenset[str] = frozenset()

    @classmethod
    def before_start(cls) -> Checkup:
        return cls(pending=(Topic.API, Topic.SSH, Topic.LOCAL, Topic.STORE, Topic.BACKUP))


def format_totals(results: Iterable[DoctorResult]) -> str:
    counts = Counter(result.state for result in results)
    return ", ".join(f"{counts[state]} {label}" for state, label in STATE_LABELS.items() if counts[state])


def assign_subject(subject: str, results: Iterable[DoctorResult]) -> list[DoctorResult]:
    return [replace(result, subjects=(subject,)) for result in results]


def merge_results(results: Iterable[DoctorResult]) -> tuple[DoctorResult, ...]:
    """Merge results that differ only in their subjects and details, and sort them by topic."""
    merged: dict[DoctorResult, DoctorResult] = {}
    for result in results:
        key = replace(result, subjects=(), details=())
        earlier = merged.get(key, key)
        details = tuple(dict.fromkeys(earlier.details + result.details))
        merged[key] = replace(key, subjects=earlier.subjects + result.subjects, details=details)
    return tuple(sorted(merged.values(), key=lambda result: list(Topic).index(result.topic)))


def fold_into_api_failure(results: Sequence[DoctorResult]) -> list[DoctorResult]:
    """If the API check failed, fold the host checks that depend only on the API into its result."""
    api_failure = next(
        (result for result in results if result.topic is Topic.API and result.state is DoctorState.FAILED),
        None,
    )
    if api_failure is None:
        return list(results)
    consequences = [
        result
        for result in results
        if result.code is DoctorCode.NO_ANSWER and _is_cured_by(api_failure, result)
    ]
    blocked = list(api_failure.blocked)
    for consequence in consequences:
        blocked += [consequence.topic, *consequence.blocked]
    other_results = (result for result in results if result is not api_failure and result not in consequences)
    return [replace(api_failure, blocked=tuple(dict.fromkeys(blocked))), *other_results]


def _is_cured_by(api_failure: DoctorResult, result: DoctorResult) -> bool:
    # An SSH result that names no host means that no host was discovered. An API that is down may stay down
    # until etcd is repaired, so that result keeps its own remedy.
    is_no_host = result.topic is Topic.SSH and not result.subjects
    return result.topic is Topic.EXEC or (is_no_host and api_failure.code is not DoctorCode.UNREACHABLE)


def choose_exit_code(results: Iterable[DoctorResult]) -> int:
    """Return the exit code for these results.

    Checks that would need a write are ignored. Otherwise every run would end as unknown.
    """
    codes = {result.code for result in results}
    if any(code not in _STATE_BY_CODE for code in codes):  # every code that is not listed is a failure
        return EXIT_CHECKS_FAILED
    return EXIT_CHECKS_UNKNOWN if DoctorCode.NO_ANSWER in codes else EXIT_CHECKS_PASSED
