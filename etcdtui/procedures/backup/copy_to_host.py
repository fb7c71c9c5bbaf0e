"""Upload of a verified backup from this machine to a host."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.procedures.engine.procedure import Reporter
from etcdtui.remote.runner import Runner
from etcdtui.remote.upload import upload_to_host
from etcdtui.text import format_size


def copy_to_host(
    runner: Runner,
    sudo: Sequence[str],
    files: Iterable[ManifestFile],
    local_directory: Path,
    remote_directory: str,
    report: Reporter,
) -> None:
    """Upload ``files`` from ``local_directory`` to ``remote_directory`` and compare their SHA-256 digests.

    Errors from the upload are passed on.
    """
    for file in files:
        report.check_before_change()
        upload_to_host(
            runner,
            local_directory / file.name,
            f"{remote_directory}/{file.name}",
            sha256=file.sha256,
            sudo=sudo,
            progress=report.report_progress,
            cancelled=report.cancelled,
        )
        report.log(f"{file.name}  {format_size(file.size)}  sha256 {file.sha256}")
