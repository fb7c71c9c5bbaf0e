"""Decides from the measured link where a restore checks its data, and how long its transfers take.

The host may verify the data instead of this machine, so no step of a restore may need a local copy. A check
without a result neither passes nor condemns a file. Only the full check is called “verified”, and a database
on which etcd was not seen to run always gets it.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.guidance.current_hints import choose_wording
from etcdtui.procedures.engine.procedure import LabelledLines
from etcdtui.procedures.restore.decision import RestoreDecision, Transfers
from etcdtui.procedures.restore.surveying.databases import get_database_path
from etcdtui.remote.link import estimate_download, estimate_upload
from etcdtui.remote.runner import Runner
from etcdtui.text import format_duration

MAX_DOWNLOAD_SECONDS = 60.0  # during an outage
READ_BYTES_PER_SECOND = 200 << 20  # of a disk
HOST_CHECK_PASSES = 4  # two digests, the structure, and the search for the cluster's ID
OFFER_LABEL = "Full check"


@dataclass(frozen=True, slots=True)
class TransferPlanner:
    """With ``verifies_fully``, the user has asked for the download, however long it takes."""

    get_runner: Callable[[str], Runner]
    verifies_fully: bool = False

    def add_transfers(self, decision: RestoreDecision, *, is_suspect: bool = False) -> RestoreDecision:
        """Return the decision with its transfers. Blocks for a few seconds.

        ``is_suspect`` is for a database on which etcd was not seen to run. It has no checksum, and the host's
        check misses damage that crashes etcd, so it is verified in full.
        """
        backup, recovery_host = decision.backup, decision.recovery.host
        host, sample = _locate_data(decision)
        runner = self.get_runner(host)
        download_seconds = estimate_download(runner, backup.size, sample)
        upload_seconds: float | None = 0.0
        if not decision.is_data_on_recovery_host:
            upload_sample = sample if isinstance(sample, Path) else _get_own_database(decision)
            upload_seconds = estimate_upload(self.get_runner(recovery_host), backup.size, upload_sample)
        avoids_downloads = (
            decision.was_down
            and decision.is_data_on_recovery_host
            and not (self.verifies_fully or is_suspect)
            # A link that could not be measured is no reason to verify less.
            and (download_seconds or 0.0) > MAX_DOWNLOAD_SECONDS
        )
        return replace(decision, transfers=Transfers(download_seconds, upload_seconds, avoids_downloads))


def _locate_data(decision: RestoreDecision) -> tuple[str, str | Path]:
    """Return the host whose link matters, and a file that compresses like the data."""
    backup = decision.backup
    if decision.old_data:
        return backup.host, decision.old_data.databases[0].path
    if decision.source.is_survivor or backup.store_copy:
        return decision.recovery.host, decision.moved_database or _get_own_database(decision)
    path = f"{backup.directory}/{backup.snapshot.name}"
    return (backup.host, path) if backup.host else (decision.recovery.host, Path(path))


def _get_own_database(decision: RestoreDecision) -> str:
    return get_database_path(decision.recovery.member_directory)


def estimate_reading_seconds(decision: RestoreDecision, passes: int = 1) -> float:
    return 5.0 + passes * decision.backup.size / READ_BYTES_PER_SECOND


def estimate_verification_seconds(decision: RestoreDecision) -> float:
    if decision.verifies_on_host:
        return estimate_reading_seconds(decision, HOST_CHECK_PASSES)
    return _estimate_full_verification_seconds(decision)


def _estimate_full_verification_seconds(decision: RestoreDecision) -> float:
    download_seconds = decision.transfers.download_seconds if decision.backup.host else None
    return estimate_reading_seconds(decision) + (download_seconds or 0.0)


def estimate_delivery_seconds(decision: RestoreDecision) -> float:
    return estimate_reading_seconds(decision, 3) + (decision.transfers.upload_seconds or 0.0)


def describe_unmeasured_transfer(decision: RestoreDecision) -> str:
    """Return the clause that follows an estimate which leaves out a transfer, or ""."""
    backup, transfers = decision.backup, decision.transfers
    lacks_download = backup.store_copy or (backup.host and transfers.download_seconds is None)
    lacks_upload = not decision.is_data_on_recovery_host and transfers.upload_seconds is None
    return ", plus the transfer" if lacks_download or lacks_upload else ""


def summarize_host_verification(decision: RestoreDecision) -> LabelledLines:
    """Return the plan's rows that say what the host cannot check, and offer the full verification."""
    if not decision.verifies_on_host:
        return ()
    limit = "can miss garbled or misordered entries, and counts no keys"
    if decision.backup.is_verified:
        limit = "its digests must be those of its earlier full verification"
    return ("Check", f"on the host; {limit}"), (OFFER_LABEL, describe_full_verification(decision))


def describe_full_verification(decision: RestoreDecision) -> str:
    key = choose_wording("press v", "choose it on the dashboard's plan")
    duration = format_duration(_estimate_full_verification_seconds(decision))
    return f"{key} to download and verify everything (about {duration})"
