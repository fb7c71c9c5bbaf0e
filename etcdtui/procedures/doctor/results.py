"""The results of the doctor's checks. The enum values are public and never change."""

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

    @property
    def label(self) -> str:
        """Its name for people."""
        return {Topic.PERMISSIONS: "permissions", Topic.DISK_SPACE: "disk space"}.get(self, self.value)


TOPIC_WIDTH = max(len(topic.label) for topic in Topic) + 1


class DoctorState(StrEnum):
    OK = "ok"
    FAILED = "failed"
    WARNING = "warning"
    UNCHECKED = "unchecked"
    UNCONFIGURED = "unconfigured"


class DoctorCode(PublicCode):
    """What a check found. The codes for backups are the same as those of the findings."""

    OK = "ok", "the check has passed", "No action needed."
    NOT_CONFIGURED = (
        "not-configured",
        "an optional part is not set up",
        "No action needed, unless you want that part.",
    )
    NEEDS_WRITE = (
        "needs-write",
        "only a change could tell, and doctor makes none",
        "Take a backup, which tests it.",
    )
    NO_ANSWER = (
        "no-answer",
        "the check got no usable answer",
        "Fix the failed checks first, if there are any, then run doctor again.",
    )
    BAD_CONFIGURATION = (
        "bad-configuration",
        "a setting or the kubeconfig cannot be used",
        "Correct the setting or the file that is named.",
    )
    UNREACHABLE = (
        "unreachable",
        "the host, the API or etcd's pod cannot be reached",
        "Check your VPN and proxy, and that the host is on.",
    )
    CONNECTION_REFUSED = (
        "connection-refused",
        "the host refuses the SSH connection",
        "Check the SSH port, and that sshd runs on the host.",
    )
    LOGIN_REFUSED = (
        "login-refused",
        "the host or the API does not accept the login",
        "Log in again, or use a key that the host accepts.",
    )
    PERMISSION_MISSING = (
        "right-missing",
        "the login lacks a permission that a procedure needs",
        "Use an administrator's kubeconfig, or ask for the permission.",
    )
    HOST_KEY_UNKNOWN = (
        "host-key-unknown",
        "the host's SSH key is not trusted yet",
        "Compare the fingerprint with the host's own, then trust it.",
    )
    HOST_KEY_CHANGED = (
        "host-key-changed",
        "the host's SSH key is not the trusted one",
        "Find out whether the host was rebuilt, and only then remove its old key.",
    )
    SUDO_REFUSED = (
        "sudo-refused",
        "commands cannot be run as root",
        "Log in as core, or allow sudo without a password.",
    )
    SCRIPT_MISSING = (
        "script-missing",
        "one of OpenShift's scripts is missing",
        "Force a redeployment of etcd, or set the script's path in clusters.toml.",
    )
    SCRIPT_UNKNOWN = (
        "script-unknown",
        "the restore script is not recognised",
        "Use a newer etcdtui, or restore by OpenShift's documentation.",
    )
    HOST_UNFIT = (
        "host-unfit",
        "a restore would fail on this host",
        "Correct what is named on that host, or restore on another one.",
    )
    DIRECTORY_UNTRUSTED = (
        "folder-untrusted",
        "the directory for jobs is not safe to use",
        "Correct the directory's owner and mode, or configure another one.",
    )
    DIRECTORY_UNWRITABLE = (
        "folder-unwritable",
        "a directory cannot be written",
        "Make the directory writable, or configure another one.",
    )
    DISK_FULL = "disk-full", "there is too little free space", "Free up space on that disk."
    LOCATION_UNLISTED = (
        "location-unlisted",
        "the backups in a store cannot be listed",
        "Check the store's address and credentials.",
    )
    UPLOAD_MISSING = (
        "upload-missing",
        "a store lacks a backup that it should have",
        "Upload the backup to that store.",
    )
    VERSIONS_KEPT = (
        "versions-kept",
        "a bucket keeps pruned backups as versions",
        "Give the bucket a lifecycle rule that expires noncurrent versions.",
    )
    WRONG_KEY = (
        "wrong-key",
        "the configured key does not decrypt the backups",
        "Set age_identity in clusters.toml to the key that belongs to the backups.",
    )
    BACKUP_MISSING = "backup-missing", "no usable backup was found", "Take a backup."
    BACKUP_UNVERIFIED = (
        "backup-unverified",
        "no usable backup has been verified",
        "Verify a backup, or take a new one.",
    )
    BACKUP_OLD = (
        "backup-old",
        "the last backup is too old, or from before a restore or an update",
        "Take a new backup.",
    )
    BACKUP_AGE_UNKNOWN = (
        "backup-age-unknown",
        "the last backup is dated in the future",
        "Correct the clock that is wrong, then take a backup.",
    )
    BACKUP_NOT_OFF_CLUSTER = (
        "backup-not-off-cluster",
        "no recent backup has a copy off the cluster",
        "Take a backup with etcdtui, which copies it off the cluster.",
    )
    REHEARSAL_MISSING = "rehearsal-missing", "no restore has been rehearsed", "Rehearse a restore."
    REHEARSAL_OLD = (
        "rehearsal-old",
        "the last rehearsal is too old",
        "Rehearse a restore of the newest backup.",
    )
    REHEARSAL_FAILED = (
        "rehearsal-failed",
        "the last rehearsal has failed",
        "Read why it failed, then rehearse with a new backup.",
    )


_STATE_BY_CODE = {
    DoctorCode.OK: DoctorState.OK,
    DoctorCode.NOT_CONFIGURED: DoctorState.UNCONFIGURED,
    DoctorCode.REHEARSAL_MISSING: DoctorState.WARNING,
    DoctorCode.REHEARSAL_OLD: DoctorState.WARNING,
    DoctorCode.VERSIONS_KEPT: DoctorState.WARNING,
    DoctorCode.NEEDS_WRITE: DoctorState.UNCHECKED,
    DoctorCode.NO_ANSWER: DoctorState.UNCHECKED,
}
_CODES_WITHOUT_ACTION = (DoctorCode.OK, DoctorCode.NOT_CONFIGURED)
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

    def __post_init__(self) -> None:
        if not self.remedy and not self.commands and self.code not in _CODES_WITHOUT_ACTION:
            object.__setattr__(self, "remedy", self.code.step)

    @property
    def state(self) -> DoctorState:
        return _STATE_BY_CODE.get(self.code, DoctorState.FAILED)

    def describe_blocked(self) -> str:
        return f"Skipped as a result: {', '.join(topic.label for topic in self.blocked)}."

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
