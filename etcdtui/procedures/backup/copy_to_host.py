"""Upload of a verified backup from this machine to a host."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from etcdtui.model.backups.manifest import File
from etcdtui.procedures.engine.procedure import Reporter
from etcdtui.remote.runner import Runner
from etcdtui.remote.upload import deliver
from etcdtui.text import size


def copy_to_host(
    runner: Runner, sudo: Sequence[str], files: Iterable[File], source: Path, folder: str, report: Reporter
) -> None:
    """Upload ``files`` from ``local_directory`` to ``remote_directory`` and compare their SHA-256 digests.

    Errors from the upload are passed on.
    """
    for file in files:
        deliver(
            runner,
            source / file.name,
            f"{folder}/{file.name}",
            sha256=file.sha256,
            sudo=sudo,
            progress=report.moved,
            cancelled=report.cancelled,
        )
        report.say(f"{file.name}  {size(file.size)}  sha256 {file.sha256}")
