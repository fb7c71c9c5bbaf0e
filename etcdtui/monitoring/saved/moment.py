"""Chooses the files of the newest moment among those that were found, and names the others."""

import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.monitoring.saved import contents
from etcdtui.monitoring.saved.files import SavedFiles, format_path
from etcdtui.monitoring.saved.kinds import DOCUMENT_SUFFIXES, TEXTS, FileKind
from etcdtui.monitoring.saved.pastes import is_named_log, split_pastes
from etcdtui.openshift.logs.saved_layout import find_place_in_layout, has_log_suffix
from etcdtui.openshift.must_gather.collection_time import estimate_collection_time
from etcdtui.openshift.must_gather.layout import FileRole, find_root, is_image_directory
from etcdtui.text import join_with_and

MOMENT_SECONDS = 900.0  # Several runs of oc adm inspect within this time are one collection.
_ANSWER_ROLES = (FileRole.ETCD_INFO, FileRole.OWN_VIEW)
_PLAIN_KINDS = (FileKind.TEXT, FileKind.EMPTY)
_PASS_ALONE = "To read it, pass only it to --from."


@dataclass(frozen=True, slots=True)
class _Part:
    """A collection, or one loose file. Unless it ``is_dated``, it may be from any time after ``time``."""

    path: Path
    files: SavedFiles
    time: float
    is_dated: bool
    has_answers: bool  # It is a collection with etcd's own answers.
    revision: int  # the highest in a member's status, or 0
    cluster_ids: Collection[str]
    given_path: Path | None


def choose_moment(found: SavedFiles, *, needs_logs: bool) -> SavedFiles:
    """Return the files to read. Raises ConfigError if they are of several clusters, or all too long.

    With ``needs_logs``, only what has logs is considered.
    """
    groups = _group_collections(found)
    others = _list_other_files(found, groups)
    split_pastes(found, others, needs_logs=needs_logs)
    if others and not groups and all(found.loose.get(path) is FileKind.LONG_TEXT for path in others):
        raise ConfigError(" ".join((*found.list_left_out(), *found.list_problems())))
    _drop_other_images(found, groups)
    if needs_logs:
        groups = {root: paths for root, paths in groups.items() if found.logs.intersection(paths)}
    roots = set(groups)
    if not needs_logs:
        groups |= {path: [path] for path in others if _may_hold_documents(found, path)}
    left_out = _list_other_moments(found, groups) if roots and len(groups) > 1 else {}
    files = found.restrict([path for top in groups if top not in left_out for path in groups[top]])
    if needs_logs or roots <= left_out.keys():
        files.logs |= _choose_other_logs(found, others, files.logs, takes_text=needs_logs)
        files.pastes |= {path: found.pastes[path] for path in sorted(files.logs) if path in found.pastes}
    files.texts = {path: paste for path, paste in found.texts.items() if path not in left_out}
    files.left_out = left_out
    unused = {
        path: found.loose.get(path, FileKind.LOG)
        for path in others
        if path not in groups and path not in files.logs
    }
    # Only the first few are named, so those that may hold evidence come first.
    for path in sorted(unused, key=lambda path: unused[path] in _PLAIN_KINDS):
        left_out[path] = unused[path].describe()
    _drop_repeated_logs(files)
    left_out |= found.left_out
    return files


def _group_collections(found: SavedFiles) -> dict[Path, list[Path]]:
    """Return the files of each must-gather or inspection, by its root."""
    groups: dict[Path, list[Path]] = defaultdict(list)
    for path in sorted({*found.known, *found.logs}):
        if root := found.known[path].root if path in found.known else find_root(path.as_posix()):
            groups[Path(root)].append(path)
    timestamps = found.select(FileRole.TIMESTAMP)
    return {root: paths for root, paths in groups.items() if any(path not in timestamps for path in paths)}


def _find_outer_directory(found: SavedFiles, root: Path) -> Path:
    """oc adm must-gather puts a directory for each image beside a timestamp of its own."""
    has_timestamp = root.parent / "timestamp" in found.known
    return root.parent if has_timestamp or is_image_directory(root.name) else root


def _list_other_files(found: SavedFiles, groups: Mapping[Path, Sequence[Path]]) -> list[Path]:
    """Return the files that are no part of a collection, including those that someone put at its top."""
    grouped = {path for paths in groups.values() for path in paths}
    tops = {*groups, *(_find_outer_directory(found, root) for root in groups)}

    def is_foreign(path: Path) -> bool:
        if path.parent not in tops:
            return path in found.given or groups.keys().isdisjoint(path.parents)
        kind = found.loose.get(path)
        if kind is FileKind.LOG:
            return "gather" not in path.name  # the collector's own log
        return kind not in _PLAIN_KINDS

    return sorted(filter(is_foreign, {*found.loose, *found.logs} - grouped))


def _drop_other_images(found: SavedFiles, groups: dict[Path, list[Path]]) -> None:
    """Other images run beside etcd's own, and must not count as newer for ending later."""
    roots = {Path(file.root) for file in found.known.values() if file.role in _ANSWER_ROLES}
    outer_directories = {_find_outer_directory(found, root) for root in roots}
    for root in sorted(groups.keys() - roots):
        if not outer_directories.isdisjoint(root.parents):
            del groups[root]
            found.left_out[root] = f"is another part of the must-gather. {_PASS_ALONE}"


def _may_hold_documents(found: SavedFiles, path: Path) -> bool:
    """Unknown text is parsed too if it was meant to be, so that its fault is named."""
    may_have_documents = path not in found.texts or found.texts[path].has_documents
    is_meant = (path in found.given and may_have_documents) or path.suffix.lower() in DOCUMENT_SUFFIXES
    kind = found.loose.get(path)
    return kind is FileKind.DOCUMENTS or (
        kind is FileKind.TEXT and is_meant and not _may_hold_log(found, path)
    )


def _list_other_moments(found: SavedFiles, groups: Mapping[Path, Sequence[Path]]) -> dict[Path, str]:
    """Return the reason for each part that is left out."""
    parts = [_date_part(top, found.restrict(paths), paths[0]) for top, paths in groups.items()]
    path_by_cluster = {cluster_id: part.path for part in parts for cluster_id in part.cluster_ids}
    if len(path_by_cluster) > 1:
        names = join_with_and(list(map(format_path, path_by_cluster.values()))[:3])
        message = f"The files are of {len(path_by_cluster)} clusters, among them {names}."
        raise ConfigError(message, "Pass the files of only one cluster to --from.")
    newest = max(parts, key=lambda part: part.time)
    # A loose answer of etcdctl has no time, but its revision puts it in order.
    furthest = max(parts, key=lambda part: 0 if part.is_dated else part.revision)
    reasons = {}
    for part in parts:
        # etcd's answers outrank all objects, so they must not hide even a slightly newer one.
        if part.is_dated and newest.time > part.time + (0 if part.has_answers else MOMENT_SECONDS):
            reasons[part.path] = _describe_older_part(part, newest)
        elif part.is_dated and not furthest.is_dated and 0 < part.revision < furthest.revision:
            reasons[part.path] = _describe_older_part(part, furthest)
    remaining = [part for part in parts if part.path not in reasons]
    main = max(remaining, key=_rank_part)
    for part in remaining:
        if part is not main and not _can_complement(main, part):
            reasons[part.path] = f"is not known to be newer than {format_path(main.path)}. {_PASS_ALONE}"
    return reasons


def _date_part(path: Path, files: SavedFiles, first_file: Path) -> _Part:
    api, revision = contents.load_objects_and_revision(files)
    recorded_time = contents.load_collection_time(files)
    has_answers = any(file.role in _ANSWER_ROLES for file in files.known.values())
    return _Part(
        path,
        files,
        max(recorded_time or 0.0, estimate_collection_time(api) or 0.0),
        is_dated=has_answers or recorded_time is not None,
        has_answers=has_answers,
        revision=revision,
        cluster_ids=api.cluster_ids,
        given_path=files.find_given_path(first_file),
    )


def _rank_part(part: _Part) -> tuple[bool, bool, float, int]:
    """Of two copies, the more complete one is read."""
    return part.has_answers, part.is_dated, part.time, len(part.files.known)


def _can_complement(main: _Part, part: _Part) -> bool:
    """By giving a path of its own, the user says that a part belongs to the same moment."""
    # A file that has nothing usable stays, so that the real reason is reported.
    if not main.is_dated or (
        part.files.loose and (part.files.problems or part.files.left_out) and not part.time
    ):
        return not main.files.select(FileRole.OWN_VIEW)
    is_given_apart = part.given_path != main.given_path
    if main.has_answers:
        return is_given_apart and not part.has_answers and not main.files.select(FileRole.OWN_VIEW)
    return is_given_apart or part.is_dated or part.time >= main.time


def _describe_older_part(part: _Part, newer: _Part) -> str:
    moment = time.strftime(" (%Y-%m-%d %H:%M UTC)", time.gmtime(part.time)) if part.time else ""
    return f"{moment} is older than {format_path(newer.path)}. {_PASS_ALONE}".lstrip()


def _choose_other_logs(
    found: SavedFiles, others: Sequence[Path], collected_logs: Collection[Path], *, takes_text: bool
) -> set[Path]:
    """Each given path contributes a collection's logs, or those of another layout, or its topmost ones."""
    paths_by_given: dict[Path | None, list[Path]] = defaultdict(list)
    for path in others:
        if path in found.logs or found.loose[path] in TEXTS:
            paths_by_given[found.find_given_path(path)].append(path)
    chosen: set[Path] = set()
    for given in paths_by_given.keys() - set(map(found.find_given_path, collected_logs)):
        paths = paths_by_given[given]
        chosen |= found.logs.intersection(paths) or _choose_loose_logs(found, paths, takes_text=takes_text)
    return chosen


def _choose_loose_logs(found: SavedFiles, paths: Sequence[Path], *, takes_text: bool) -> set[Path]:
    """With ``takes_text``, unknown text is a log if it was given, or if it lies beside one."""

    def rank(path: Path) -> tuple[bool, int]:
        return found.packed[path] is not None, len(path.parts)

    texts = [path for path in paths if takes_text and found.loose[path] in _PLAIN_KINDS]
    logs = [path for path in paths if _may_hold_log(found, path)]
    logs += found.given.intersection(texts)
    top_rank = min(map(rank, logs), default=None)
    logs += [path for path in texts if has_log_suffix(path.name)]
    return {path for path in logs if rank(path) == top_rank}


def _may_hold_log(found: SavedFiles, path: Path) -> bool:
    if path in found.pastes:
        return bool(found.pastes[path].log_lines)
    return found.loose[path] is FileKind.LOG or is_named_log(path)


def _drop_repeated_logs(files: SavedFiles) -> None:
    """Of two copies of a log, keep the one from the later collection, or else the longer one."""
    times = {
        file.root: contents.load_collection_time(files.restrict([path]))
        for path, file in files.select(FileRole.TIMESTAMP).items()
    }

    def rank(path: Path) -> tuple[float, int, Path]:
        return -(times.get(find_root(path.as_posix())) or 0.0), -files.get_size(path), path

    kept: dict[str, Path] = {}
    for path in sorted(files.logs, key=rank):
        if kept.setdefault(find_place_in_layout(path.as_posix()) or str(path), path) != path:
            files.logs.remove(path)
            files.left_out[path] = f"is another copy of a log. {_PASS_ALONE}"
