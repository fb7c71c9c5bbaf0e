"""Find the backups that a user refers to by a file, a directory, an archive or a time stamp.

A time stamp is looked up in all local backups, unless a cluster is selected. Hidden and linked directories
are skipped.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import groupby
from pathlib import Path
from typing import Final

from etcdtui.advice_text import Advice
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import PART_SUFFIX, translate_os_errors
from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX, format_manifest_name
from etcdtui.model.backups.host_files import BackupSet, ListedFile, group_files_into_sets, parse_stamp
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.text import format_number, sanitize

STAMP_PATTERN: Final = re.compile(r"\d{4}-\d\d-\d\d_\d{6}")
_PACKED_NAME_PATTERN = re.compile(r"(?:\.(?:tar|tgz|txz|tzst|zip)|(?:\.tar|\bdb)\.(?:gz|xz|zst|bz2))\Z")
_SNAPSHOT_NAME_PATTERN = re.compile(r"\bdb(?:\.(?:gz|xz|zst|bz2|zip))?\Z")
_ENCRYPTED_NAME_PATTERN = re.compile(r"\.(?:age|enc|gpg|pgp)\Z")
DATABASE_FILE_NAME: Final = "db"
MAX_SEARCH_DEPTH: Final = 32  # levels below the given directory
MAX_SEARCHED_DIRECTORIES: Final = 20_000


@dataclass(frozen=True, slots=True)
class SharedDirectory:
    """A directory that may hold backups of several clusters. ``accept`` filters their directories."""

    path: Path
    accept: Callable[[Path], bool]


SearchDirectories = Sequence[Path | SharedDirectory]


@dataclass(frozen=True, slots=True)
class LocalBackupMatch:
    """A backup in ``directory``, or the single ``file`` of it that the user specified.

    ``backup`` is None for a file that is not named like a backup. ``display_path`` is the directory as the
    user knows it, which may be inside an archive.
    """

    directory: Path
    display_path: Path
    backup: BackupSet | None = None
    file: str = ""
    companions: tuple[Path, ...] = ()  # the originals of files that lie beside the archive

    def get_display_path(self, path: Path) -> Path:
        """Return a file of ``directory`` as the user knows it."""
        originals = (original for original in self.companions if original.name.startswith(path.name))
        return next(originals, self.display_path / path.name)

    @property
    def is_archive(self) -> bool:
        """Whether it must be unpacked, by its name or by its first bytes."""
        from etcdtui.packing.streams import HEAD_BYTES, identify_packing

        path = self.snapshot_path
        if path is None or (self.backup and path.name.endswith(".tar.gz")):
            return False
        if _PACKED_NAME_PATTERN.search(path.name):
            return True
        with suppress(OSError):  # whoever reads the file reports that
            if path.is_file():
                with path.open("rb") as file:
                    return identify_packing(file.read(HEAD_BYTES)) is not None
        return False

    @property
    def snapshot_path(self) -> Path | None:
        """The specified file, or otherwise the backup's snapshot, even if it is compressed."""
        if self.file:
            return self.directory / self.file
        if self.backup is None:
            return None
        snapshot_file = self.backup.snapshot or self.backup.compressed_snapshot
        return self.directory / snapshot_file.name if snapshot_file else None

    def find_resources_file(self) -> Path | None:
        """Return the backup's resources file, even if only its snapshot was specified.

        Raises LocalFileError.
        """
        backup = self.backup
        if backup and self.file:  # this match knows only that file, so look at its siblings
            with translate_os_errors(f"{sanitize(str(self.display_path))} cannot be accessed"):
                siblings = _group_into_matches(self.directory, os.listdir(self.directory))
            backup = next(
                (match.backup for match in siblings if match.snapshot_path == self.snapshot_path), None
            )
        return self.directory / backup.resources.name if backup and backup.resources else None

    @property
    def manifest_path(self) -> Path | None:
        """The path where the backup's manifest would be, or None if this is not a backup."""
        return self.directory / format_manifest_name(self.backup) if self.backup else None

    @property
    def refusal(self) -> NotAllowed | None:
        """The reason why this is not read even though it may be a backup, or None."""
        path = sanitize(str(self.display_path / self.file))
        if self.file.endswith(ENCRYPTED_SUFFIX):
            stamp = STAMP_PATTERN.search(self.file)
            return NotAllowed(
                f"{path} is encrypted, so its contents cannot be inspected.",
                Advice(
                    "Decrypt it with age -d, or fetch, decrypt and verify the backup from its store with",
                    format_cli_command("fetch", stamp[0] if stamp else "STAMP"),
                ),
                code=Refusal.ENCRYPTED,
            )
        is_inside_archive = self.display_path != self.directory
        if is_inside_archive and self.is_archive:
            return NotAllowed(
                f"{path} is an archive inside an archive, and is not read.",
                "Unpack the outer one, and specify its directory.",
                code=Refusal.OVER_LIMIT,
            )
        return None


def find_local_backups(
    reference: str, get_directories: Callable[[], SearchDirectories]
) -> list[LocalBackupMatch]:
    """Return the backups at the path ``reference``, or those with that stamp in ``get_directories()``.

    Archives are not opened. Raises ConfigError if there is no backup, NotAllowed if it is encrypted or there
    are too many directories, and LocalFileError.
    """
    with translate_os_errors(f"{sanitize(reference)} cannot be accessed"):
        try:
            path = Path(reference).expanduser()
        except RuntimeError as exc:
            raise ConfigError(
                f"{sanitize(reference)}: that user has no home directory on this machine."
            ) from exc
        with suppress(FileNotFoundError, NotADirectoryError, ValueError):
            # Raise any permission error. is_file() reports an inaccessible path as missing.
            path.stat()
        if path.is_file() and path.name.endswith(MANIFEST_SUFFIX):
            raise ConfigError(
                f"{sanitize(reference)} is the manifest of a backup, not one of its files.",
                "Specify the snapshot or the directory.",
            )
        matches: list[LocalBackupMatch] = []
        if path.is_file():
            candidates = _group_into_matches(path.parent, [path.name])
            file_match = candidates[0] if candidates else LocalBackupMatch(path.parent, path.parent)
            matches = [replace(file_match, file=path.name)]
        elif reference and path.is_dir():
            matches = _search_directory_tree(path)
        elif STAMP_PATTERN.fullmatch(reference):
            matches = _find_by_stamp(reference, get_directories())
    if readable := [match for match in matches if not match.refusal]:
        return readable if STAMP_PATTERN.fullmatch(reference) else matches  # for a stamp, any copy will do
    if matches and (refusal := matches[0].refusal):
        raise refusal
    if STAMP_PATTERN.fullmatch(reference):
        raise ConfigError(
            f"The files of {reference} are not on this machine.",
            Advice("To download it, select its cluster and run:", format_cli_command("fetch", reference)),
        )
    raise make_not_found_error(reference)


def _find_by_stamp(stamp: str, directories: SearchDirectories) -> list[LocalBackupMatch]:
    """Return the backups with this stamp in the non-hidden subdirectories of ``directories``."""
    matches: dict[Path, list[LocalBackupMatch]] = {}
    for directory in directories:
        parent = directory if isinstance(directory, Path) else directory.path
        stamped_files = sorted(parent.glob(f"[!.]*/*_{stamp}*"))
        for backup_directory, files in groupby(stamped_files, lambda file: file.parent):
            if backup_directory in matches:
                continue
            if isinstance(directory, Path) or directory.accept(backup_directory):
                names = [file.name for file in files]
                matches[backup_directory] = _group_into_matches(backup_directory, names)
    return [match for backups in matches.values() for match in backups]


def make_not_found_error(reference: str) -> ConfigError:
    return ConfigError(
        f"{sanitize(reference) or 'An empty name'} is not a file, a directory with a backup, "
        "or a backup on this machine.",
        Advice(
            "Specify a snapshot file, the directory of a backup, or a time stamp from",
            format_cli_command("backups"),
        ),
    )


@contextmanager
def open_archive(match: LocalBackupMatch) -> Iterator[list[LocalBackupMatch]]:
    """Yield the backups in an archive, possibly none. A match that is no archive is yielded as it is.

    Raises the errors of ``archive.unpack_archive``.
    """
    if not match.is_archive:
        yield [match]
        return
    from etcdtui.stores import archive

    path = match.snapshot_path
    assert path is not None
    is_snapshot = bool(_SNAPSHOT_NAME_PATTERN.search(path.name))
    companions = _list_companions(match) if is_snapshot else []
    copied: list[Path] = []
    with archive.unpack_archive(path, _is_backup_related, companions, copied.append) as top:
        inner_matches = _search_directory_tree(top)
        if is_snapshot:  # it stands for the same files as a plain snapshot would
            inner_matches = [
                replace(inner, file=inner.snapshot_path.name) if match.file else inner
                for inner in inner_matches
                if inner.snapshot_path
            ]
            if not inner_matches:
                message = f"There is no snapshot in {sanitize(str(path))}."
                raise NotAllowed(message, "Use another backup.", code=Refusal.NO_BACKUP)
        yield [
            replace(
                inner,
                display_path=match.display_path / path.name / inner.directory.relative_to(top),
                companions=tuple(copied),
            )
            for inner in inner_matches
        ]


def _list_companions(match: LocalBackupMatch) -> list[Path]:
    """Return the resources archive and the manifest that lie beside a compressed snapshot."""
    stamp = match.backup.stamp if match.backup else ""
    resources = sorted(match.directory.glob(f"static_kuberesources_{stamp}*.tar.gz*"))
    if not stamp and len(resources) > 1:
        return []
    return [path for path in (*resources[:1], match.manifest_path) if path and os.path.isfile(path)]


@contextmanager
def open_backup(
    reference: str, get_directories: Callable[[], SearchDirectories]
) -> Iterator[tuple[LocalBackupMatch, Path]]:
    """Yield the single backup that ``reference`` identifies, and the path of its snapshot.

    Raises the errors of ``find_local_backups`` and ``open_archive``.
    """
    candidates = find_local_backups(reference, get_directories)
    if STAMP_PATTERN.fullmatch(reference):
        candidates = candidates[:1]  # for a stamp, any copy will do
    # Refuse a directory of nightly backups before all of them are unpacked.
    _refuse_several(reference, sum(bool(match.backup and match.snapshot_path) for match in candidates))
    with ExitStack() as archives:
        matches = [
            (match, match.snapshot_path)
            for candidate in candidates
            for match in archives.enter_context(open_archive(candidate))
            if match.snapshot_path
        ]
        if not matches:
            raise make_not_found_error(reference)
        _refuse_several(reference, len(matches))
        only_match, snapshot_path = matches[0]
        if refusal := only_match.refusal:
            raise refusal
        yield only_match, snapshot_path


def _refuse_several(reference: str, count: int) -> None:
    if count > 1:
        raise NotAllowed(
            f"{sanitize(reference)} holds {count} backups.",
            "Specify the snapshot of one of them. If they are in an archive, unpack it first.",
            code=Refusal.SEVERAL_BACKUPS,
        )


def _is_backup_related(name: str) -> bool:
    return _has_backup_file_name(name) or _may_contain_backup(name) or name.endswith(MANIFEST_SUFFIX)


def _may_contain_backup(name: str) -> bool:
    plain_name = _ENCRYPTED_NAME_PATTERN.sub("", name)
    is_database = plain_name == DATABASE_FILE_NAME or plain_name.endswith(".db")
    return is_database or bool(_PACKED_NAME_PATTERN.search(plain_name)) or name.endswith(ENCRYPTED_SUFFIX)


def _has_backup_file_name(name: str) -> bool:
    is_resources_file = name.startswith("static_kuberesources_") and not _ENCRYPTED_NAME_PATTERN.search(name)
    return bool(parse_stamp(name)) or is_resources_file


def _search_directory_tree(top: Path) -> list[LocalBackupMatch]:
    """Return the backups in and below ``top``, skipping hidden and symlinked directories."""

    def reraise(error: OSError) -> None:
        raise error

    matches: list[LocalBackupMatch] = []
    for count, (path, subdirectories, names) in enumerate(os.walk(top, onerror=reraise), 1):
        directory = Path(path)
        depth = len(directory.parts) - len(top.parts)
        if count > MAX_SEARCHED_DIRECTORIES or depth > MAX_SEARCH_DEPTH:
            raise NotAllowed(
                f"{top} has more than {format_number(MAX_SEARCHED_DIRECTORIES)} directories, "
                f"or more than {MAX_SEARCH_DEPTH} levels.",
                "Specify a directory closer to the backups.",
                code=Refusal.OVER_LIMIT,
            )
        stamped_subdirectories = [name for name in subdirectories if parse_stamp(name)]
        matches += _group_into_matches(directory, [*names, *stamped_subdirectories])
        # Assigning in place tells os.walk which subdirectories to visit.
        subdirectories[:] = sorted(
            name for name in subdirectories if not name.startswith(".") and name != "lost+found"
        )
    return matches


def _group_into_matches(directory: Path, names: Iterable[str]) -> list[LocalBackupMatch]:
    """Return the backups among ``names``, and other files that may be or contain a backup."""
    complete_names = sorted(
        name for name in names if not (name.startswith(".") or name.endswith(PART_SUFFIX))
    )
    # Only the names matter for grouping, so the other fields are placeholders.
    backup_sets = group_files_into_sets(
        ListedFile("", str(directory), name, 0, 0.0) for name in complete_names
    )
    encrypted = filter(_ENCRYPTED_NAME_PATTERN.search, complete_names)
    already_decrypted = {name for name in encrypted if Path(name).stem in complete_names}
    other_names = [
        name
        for name in complete_names
        if _may_contain_backup(name) and not (_has_backup_file_name(name) or name in already_decrypted)
    ]
    backup_matches = [LocalBackupMatch(directory, directory, backup) for backup in backup_sets]
    file_matches = [LocalBackupMatch(directory, directory, file=name) for name in other_names]
    return backup_matches + file_matches
