"""What fills the disk of etcd's data, in the same words for every command."""

from dataclasses import dataclass

from etcdtui.text import format_size, sanitize

CONTENTS_LABEL = "Largest"
MAX_NAMED_DIRECTORIES = 3
MIN_SHARE_OF_LARGEST = 0.01


@dataclass(frozen=True, slots=True)
class PathSize:
    """A path with its size in bytes."""

    path: str
    size: int


@dataclass(frozen=True, slots=True)
class DiskContents:
    directories: tuple[PathSize, ...] = ()  # largest first, without overlaps
    is_partial: bool = False  # the time ran out, so a larger one may be missing

    @property
    def description(self) -> str:
        if not self.directories:
            return "could not be measured"
        sizes = ", ".join(
            f"{sanitize(entry.path, 200)} {format_size(entry.size)}"
            for entry in self.directories[:MAX_NAMED_DIRECTORIES]
            if entry.size >= self.directories[0].size * MIN_SHARE_OF_LARGEST
        )
        return f"{sizes} (not all were measured in time)" if self.is_partial else sizes
