"""Reads backup manifests on a host: a script (POSIX sh) and the parser for its output."""

from collections.abc import Sequence

from etcdtui.model.backups.listing import MAX_MANIFEST_BYTES
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

MANIFESTS_PER_COMMAND = 20

_READ_SCRIPT = load_script("backup/manifests")


def build_manifests_script(layout: Layout, paths: Sequence[str]) -> tuple[str, ...]:
    """Return the command that prints these files. Pass at most ``MANIFESTS_PER_COMMAND`` paths."""
    return (*layout.sudo, "sh", "-c", _READ_SCRIPT, "etcdtui-manifests", str(MAX_MANIFEST_BYTES + 1), *paths)


def parse_manifests(output: bytes) -> list[bytes | None]:
    """Return the content of each file in the requested order, with None for a missing file.

    There are fewer entries than files if the output was truncated.
    """
    manifests: list[bytes | None] = []
    lines: list[bytes] | None = None  # of the current file; None between files
    for line in output.split(b"\n"):
        if line.startswith(b"|"):  # the script puts this before each line of content
            if lines is not None:
                lines.append(line[1:])
            continue
        if lines is not None:
            manifests.append(b"\n".join(lines))
            lines = None
        if line == b"file":
            lines = []
        elif line == b"gone":
            manifests.append(None)
    return manifests
