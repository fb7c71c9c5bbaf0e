"""Check the two files of a backup on the host that wrote them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import CommandFailed, SudoRefused
from etcdtui.model.backups.host_files import BackupSet, Completeness, FoundFile, join
from etcdtui.remote.runner import Completed, Runner
from etcdtui.shell import script
from etcdtui.text import clean, listed, size

LOOK = 20.0  # seconds to list a directory
PROVE = 300.0  # seconds to read a snapshot once

_LIST = script("backup/list")

_PROVE = script("backup/verify")

_STAMP = r"snapshot_(\d{4}-\d\d-\d\d_\d{6})(?:__POSSIBLY_DIRTY__)?\.db"
_SAVED = re.compile(rf"(?:[Ss]napshot saved at|\"saved\").*?{_STAMP}")
_ANY = re.compile(_STAMP)
_FILE = re.compile(r"file (\d+) (\d+) ([0-7]+) (\S+) (.+)")


@dataclass(frozen=True, slots=True)
class Listing:
    """The backups in one directory, and the owners of their files."""

    sets: tuple[BackupSet, ...]
    owners: dict[str, str]


@dataclass(frozen=True, slots=True)
class HostVerification:
    """The result of reading both files once. ``checksum_matches`` is None if it could not be computed."""

    checksum: bool | None
    entries: int  # in the tar archive
    broken: str = ""  # tar's error message


def list_folder(runner: Runner, sudo: Sequence[str], folder: str) -> Listing:
    """List the backup files in ``directory``. Raises CommandFailed, SudoRefused and the Runner's errors."""
    done = runner.run((*sudo, "sh", "-c", _LIST, "list-backups", folder), timeout=LOOK)
    if not done.ok:
        raise _failed(runner.host, f"{folder} on {runner.host} cannot be listed", done)
    files: list[FoundFile] = []
    owners: dict[str, str] = {}
    for line in done.out().splitlines():
        match = _FILE.fullmatch(line)
        if match:
            name = match[5]
            files.append(
                FoundFile(runner.host, folder, name, int(match[1]), float(match[2]), int(match[3], 8))
            )
            owners[name] = match[4]
    return Listing(join(files), owners)


def prove(runner: Runner, sudo: Sequence[str], backup: BackupSet) -> HostVerification:
    """Read both files once on the host. Raises CommandFailed and the Runner's errors."""
    snapshot, resources = backup.snapshot, backup.resources
    assert snapshot is not None and resources is not None
    paths = (f"{backup.directory}/{snapshot.name}", f"{backup.directory}/{resources.name}")
    done = runner.run((*sudo, "sh", "-c", _PROVE, "check-backup", *paths), timeout=PROVE)
    if not done.ok:
        raise _failed(runner.host, f"the backup on {runner.host} cannot be read", done)
    checksum: bool | None = None
    entries, broken = 0, ""
    for line in done.out().splitlines():
        match line.split(" "):
            case ["sum", made, kept] if len(made) == 64:
                checksum = made == kept
            case ["tar", count]:
                entries = int(count) if count.isdigit() else 0
            case ["broken", *words]:
                broken = clean(" ".join(words), 200)
    return HostVerification(checksum, entries, broken)


def stamps_in(output: str) -> tuple[str, ...]:
    """Return the stamps of the snapshots named in the script's output, with the saved one first."""
    saved = [m[1] for m in _SAVED.finditer(output)][::-1]
    named = [m[1] for m in _ANY.finditer(output)][::-1]
    return tuple(dict.fromkeys([*saved, *named]))


def made_by(listing: Listing, output: str, newest_before: str) -> BackupSet | None:
    """Return the backup that this run wrote: the one named in its output, or else the newest new one."""
    for stamp in stamps_in(output):
        found = next((s for s in listing.sets if s.stamp == stamp), None)
        if found is not None:
            return found
    # On one host, compare modification times, because stamps repeat when the clocks go back in autumn.
    before = next((s.finished for s in listing.sets if s.stamp == newest_before), None)
    if before is not None:
        return next((s for s in listing.sets if s.finished > before), None)
    return next((s for s in listing.sets if s.stamp > newest_before), None)


def complaint(backup: BackupSet, in_use: int) -> str:
    """Explain why the names or sizes of the files rule out a good backup. Return "" if they do not."""
    where = f"in {backup.directory} on {backup.host}"
    files = listed([f"{f.name} ({size(f.size)})" for f in backup.files])
    words = {
        Completeness.WRITING: "is still being written",
        Completeness.ONLY_SNAPSHOT: "is missing the static resources",
        Completeness.ONLY_RESOURCES: "is missing the snapshot",
        Completeness.HALF_WRITTEN: "is half-written",
        Completeness.EMPTY: "contains an empty file",
    }.get(backup.completeness)
    if words:
        return f"The backup {where} {words}: {files}. It is not usable. Take another one."
    snapshot = backup.snapshot
    if snapshot is not None and snapshot.size * 2 < in_use:
        return (
            f"{snapshot.name} {where} is only {size(snapshot.size)}, but the database holds {size(in_use)}, "
            "so data is missing. Do not rely on it. Take another backup."
        )
    return ""


def modes(backup: BackupSet, owners: dict[str, str]) -> str:
    """Return a warning if users other than root can read the files, and "" otherwise."""
    open_ = [f"{f.name} (mode {f.mode:o})" for f in backup.files if f.mode & 0o077]
    foreign = [f"{f.name} ({owners[f.name]})" for f in backup.files if owners.get(f.name, "root") != "root"]
    said = []
    if open_:
        said.append(
            f"Other users can read {listed(open_)}. A backup holds every secret of the cluster: chmod 600 it."
        )
    if foreign:
        said.append(f"Not owned by root: {listed(foreign)}.")
    return " ".join(said)


def _failed(host: str, what: str, done: Completed) -> CommandFailed | SudoRefused:
    said = done.reason
    if said.startswith("sudo:"):
        return SudoRefused(
            f"sudo on {host} refused the command: {said}.",
            "Give the login user passwordless sudo there.",
        )
    return CommandFailed(
        f"{what[0].upper()}{what[1:]}: {said}.", argv=done.argv, status=done.status, said=done.err()
    )
