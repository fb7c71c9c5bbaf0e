"""The one way in which a step gets the files of a backup from a host."""

from collections.abc import Sequence
from pathlib import Path

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.remote.host_download import (
    FetchedHostFile,
    HostFileSpec,
    compute_digest_on_host,
    download_from_host,
)
from etcdtui.stores.base import DigestMismatch


def fetch_from_host(
    context: StepContext,
    report: Reporter,
    host: str,
    files: Sequence[HostFileSpec],
    directory: Path,
    layout: Layout | None = None,
) -> tuple[FetchedHostFile, ...]:
    """Download all files or none, and verify their digests. ``layout`` is the plan's, if it has one.

    Like a download from a store, it raises DigestMismatch if the original is damaged.
    """
    runner, sudo = context.runner(host), (layout or context.get_layout(host)).sudo
    try:
        return download_from_host(
            runner,
            files,
            directory,
            sudo=sudo,
            progress=report.report_progress,
            cancelled=report.cancelled,
            clock=context.runtime.monotonic,
        )
    except UnexpectedOutput as error:
        for file in files:  # the transfer may be at fault instead
            if file.sha256 and compute_digest_on_host(runner, sudo, file.path) != file.sha256:
                raise DigestMismatch(f"{file.path} on {host} has changed since it was verified.") from error
        raise
