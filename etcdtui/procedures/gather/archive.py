"""Packs the collected files into a private tar.gz. Everything that goes in is redacted here."""

import io
import json
import os
import tarfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import PartialFile, make_file_exists_error
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.gather.view_file import encode_view
from etcdtui.openshift.objects.yaml_writer import dump_yaml
from etcdtui.redaction import make_redactor
from etcdtui.text import sanitize

_MAX_LINE_CHARS = 40_000


def require_writable_target(target: Path) -> None:
    """Fail before anything is collected. Raises NotAllowed or LocalFileError."""
    if os.path.lexists(target):
        raise make_file_exists_error(target)
    _open_private_file(target).close()


def _open_private_file(target: Path) -> PartialFile:
    file = PartialFile(target)
    if not file.has_private_mode:
        file.discard()
        raise NotAllowed(
            f"{target.parent} has no file modes, so others could read the file.",
            "Save it on a local disk, and review it before you share it.",
            code=Refusal.UNSAFE_FILE,
        )
    return file


def write_archive(target: Path, top_directory: str, files: Mapping[str, Any], now: float) -> None:
    """Write the whole archive or nothing. Raises NotAllowed or LocalFileError."""
    write_private_file(target, _pack(top_directory, files, now))


def write_private_file(target: Path, content: bytes) -> None:
    """Write all of a new file or nothing. Raises NotAllowed or LocalFileError."""
    with _open_private_file(target) as file:
        try:
            file.resume_at(0)
            file.write(content)
            file.sync()
            file.commit()
        except BaseException:
            file.discard()
            raise


def _pack(top_directory: str, files: Mapping[str, Any], now: float) -> bytes:
    redact, packed = make_redactor(), io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz", compresslevel=6) as archive:
        directories: set[str] = set()
        for path, content in sorted(files.items()):
            member = tarfile.TarInfo(f"{top_directory}/{path}")
            for parent in reversed(Path(member.name).parents[:-1]):
                if str(parent) not in directories:
                    directories.add(str(parent))
                    directory = tarfile.TarInfo(str(parent))
                    directory.type, directory.mode, directory.mtime = tarfile.DIRTYPE, 0o700, int(now)
                    archive.addfile(directory)
            data = _encode(path, content, redact)
            member.size, member.mode, member.mtime = len(data), 0o600, int(now)
            archive.addfile(member, io.BytesIO(data))
    return packed.getvalue()


def _encode(path: str, content: Any, redact: Callable[[str], str]) -> bytes:
    if isinstance(content, ClusterView):
        return encode_view(content)
    if isinstance(content, str):
        return "\n".join(map(_sanitize_line, redact(content).split("\n"))).encode()
    document = _redact_values(content, redact)
    return (dump_yaml(document) if path.endswith(".yaml") else json.dumps(document, indent=2) + "\n").encode()


def _sanitize_line(line: str) -> str:
    """Somebody will print the file. Tabs stay, because some log formats and Go's stacks depend on them."""
    return "\t".join(sanitize(part, _MAX_LINE_CHARS) for part in line.split("\t"))


def _redact_values(value: Any, redact: Callable[[str], str]) -> Any:
    if isinstance(value, str):
        return redact(value)
    if isinstance(value, Mapping):
        return {redact(name): _redact_values(inner, redact) for name, inner in value.items()}
    if isinstance(value, list):
        return [_redact_values(inner, redact) for inner in value]
    return value
