"""Check the two files of a backup on the host that wrote them."""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import CommandFailed, SudoRefused
from etcdtui.model.backups.host_files import BackupSet, Completeness, ListedFile, group_files_into_sets
from etcdtui.remote.runner import CommandResult, Runner
from etcdtui.shell import load_script
from etcdtui.text import format_size, join_with_and, sanitize

LIST_TIMEOUT = 20.0  # seconds to list a directory
VERIFY_TIMEOUT = 300.0  # seconds to read a snapshot once
SHA256_HEX_LENGTH = 64

_LIST_SCRIPT = load_script("backup/list")

_VERIFY_SCRIPT = load_script("backup/verify")

_SNAPSHOT_NAME_REGEX = r"snapshot_(\d{4}-\d\d-\d\d_\d{6})(?:__POSSIBLY_DIRTY__)?\.db"
_SAVED_SNAPSHOT_PATTERN = re.compile(rf"(?:[Ss]napshot saved at|\"saved\").*?{_SNAPSHOT_NAME_REGEX}")
_ANY_SNAPSHOT_PATTERN = re.compile(_SNAPSHOT_NAME_REGEX)
_FILE_LINE_PATTERN = re.compile(r"file (\d+) (\d+) ([0-7]+) (\S+) (.+)")


@dataclass(frozen=True, slots=True)
class HostBackupListing:
    """The backups in one directory, and the owners of their files."""

    backups: tuple[BackupSet, ...]
    owners: dict[str, str]


@dataclass(frozen=True, slots=True)
class HostVerification:
    """The result of reading both files once. ``checksum_matches`` is None if it could not be computed."""

    checksum_matches: bool | None
    archive_entries: int  # in the tar archive
    archive_error: str = ""  # tar's error message


def list_backup_directory(runner: Runner, sudo: Sequence[str], directory: str) -> HostBackupListing:
    """List the backup files in ``directory``. Raises CommandFailed, SudoRefused and the Runner's errors."""
    result = runner.run((*sudo, "sh", "-c", _LIST_SCRIPT, "list-backups", directory), timeout=LIST_TIMEOUT)
    if not result.ok:
        raise _make_command_error(runner.host, f"{directory} on {runner.host} cannot be listed", result)
    files: list[ListedFile] = []
    owners: dict[str, str] = {}
    for line in result.stdout_text().splitlines():
        match = _FILE_LINE_PATTERN.fullmatch(line)
        if match:
            size, modified, octal_mode, owner, name = match.groups()
            mode = int(octal_mode, 8)
            files.append(ListedFile(runner.host, directory, name, int(size), float(modified), mode))
            owners[name] = owner
    return HostBackupListing(group_files_into_sets(files), owners)


def verify_files(runner: Runner, sudo: Sequence[str], backup: BackupSet) -> HostVerification:
    """Verify the snapshot's checksum and list the archive, both on the host.

    Raises CommandFailed and the Runner's errors.
    """
    snapshot, resources = backup.snapshot, backup.resources
    assert snapshot is not None and resources is not None
    paths = (f"{backup.directory}/{snapshot.name}", f"{backup.directory}/{resources.name}")
    result = runner.run((*sudo, "sh", "-c", _VERIFY_SCRIPT, "check-backup", *paths), timeout=VERIFY_TIMEOUT)
    if not result.ok:
        raise _make_command_error(runner.host, f"the backup on {runner.host} cannot be read", result)
    checksum_matches: bool | None = None
    entries, archive_error = 0, ""
    for line in result.stdout_text().splitlines():
        match line.split(" "):
            case ["sum", computed, stored] if len(computed) == SHA256_HEX_LENGTH:
                checksum_matches = computed == stored
            case ["tar", count]:
                entries = int(count) if count.isdigit() else 0
            case ["broken", *error_parts]:
                archive_error = sanitize(" ".join(error_parts), 200)
    return HostVerification(checksum_matches, entries, archive_error)


def parse_stamps(output: str) -> tuple[str, ...]:
    """Return the stamps of the snapshots that the output of cluster-backup.sh names.

    Those reported as saved come first. Within each group, the one that is named last comes first.
    """
    saved = _SAVED_SNAPSHOT_PATTERN.findall(output)
    mentioned = _ANY_SNAPSHOT_PATTERN.findall(output)
    return tuple(dict.fromkeys([*reversed(saved), *reversed(mentioned)]))


def find_new_backup(listing: HostBackupListing, output: str, previous_newest_stamp: str) -> BackupSet | None:
    """Return the backup that this run wrote, or None if the listing does not have it.

    Normally the script's ``output`` names it. Otherwise, it is the latest backup that was added after
    ``previous_newest_stamp``, the last one that existed before the run.
    """
    for stamp in parse_stamps(output):
        named_backup = next((backup for backup in listing.backups if backup.stamp == stamp), None)
        if named_backup is not None:
            return named_backup
    previous = next((backup for backup in listing.backups if backup.stamp == previous_newest_stamp), None)
    if previous is not None:
        # Prefer modification times to stamps, which repeat when daylight saving time ends.
        added = [backup for backup in listing.backups if backup.last_modified > previous.last_modified]
    else:
        added = [backup for backup in listing.backups if backup.stamp > previous_newest_stamp]
    return added[0] if added else None  # the listing is sorted newest first


def describe_file_problem(backup: BackupSet, in_use: int) -> str:
    """Explain why the names or sizes of the files rule out a good backup. Return "" if they do not.

    ``in_use`` is the number of bytes in use in the database. A snapshot of less than half that size is
    rejected.
    """
    location = f"in {backup.directory} on {backup.host}"
    files = join_with_and([f"{file.name} ({format_size(file.size)})" for file in backup.files])
    problem = {
        Completeness.WRITING: "is still being written",
        Completeness.ONLY_SNAPSHOT: "is missing the static resources",
        Completeness.ONLY_RESOURCES: "is missing the snapshot",
        Completeness.HALF_WRITTEN: "is half-written",
        Completeness.EMPTY: "contains an empty file",
    }.get(backup.completeness)
    if problem:
        return f"The backup {location} {problem}: {files}. It is not usable. Take another one."
    snapshot = backup.snapshot
    if snapshot is not None and snapshot.size * 2 < in_use:
        return (
            f"{snapshot.name} {location} is only {format_size(snapshot.size)}, "
            f"but the database holds {format_size(in_use)}, "
            "so data is missing. Do not rely on it. Take another backup."
        )
    return ""


def describe_unsafe_permissions(backup: BackupSet, owners: dict[str, str]) -> str:
    """Return a warning if users other than root can read the files, and "" otherwise."""
    readable_by_others = [f"{file.name} (mode {file.mode:o})" for file in backup.files if file.mode & 0o077]
    not_owned_by_root = [
        f"{file.name} ({owners[file.name]})"
        for file in backup.files
        if owners.get(file.name, "root") != "root"
    ]
    messages = []
    if readable_by_others:
        messages.append(
            f"Other users can read {join_with_and(readable_by_others)}. "
            "A backup holds every secret of the cluster, so set its mode to 600."
        )
    if not_owned_by_root:
        messages.append(f"Not owned by root: {join_with_and(not_owned_by_root)}.")
    return " ".join(messages)


def _make_command_error(host: str, summary: str, result: CommandResult) -> CommandFailed | SudoRefused:
    reason = result.reason
    if reason.startswith("sudo:"):
        return SudoRefused(
            f"sudo on {host} refused the command: {reason}.",
            "Give the login user passwordless sudo there.",
        )
    return CommandFailed(
        f"{summary[0].upper()}{summary[1:]}: {reason}.",
        argv=result.argv,
        status=result.status,
        stderr=result.stderr_text(),
    )
