"""How long the copies of a backup take over the measured link."""

from contextlib import suppress
from dataclasses import replace

from etcdtui.errors import ConfigError
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.procedure import ClusterAccess, LabelledLines
from etcdtui.remote.link import estimate_download, estimate_upload
from etcdtui.text import format_duration

MIN_SHOWN_SECONDS = 3.0
MIN_ESTIMATED_BYTES = 512 << 20  # for a smaller backup, measuring the link would add much to its time


def add_transfer_times(decision: BackupDecision, cluster: ClusterAccess) -> BackupDecision:
    """Measure the link, which takes a few seconds. A host's own database shows how well it compresses."""

    def locate_database(host: str) -> str:
        layout = cluster.get_layout(host)
        return f"{layout.resolve(layout.data)}/member/snap/db"

    host, second, size = decision.host, decision.second, decision.expected
    download = upload = None
    with suppress(ConfigError):  # the first step reports a host that is no longer known
        if size:
            download = estimate_download(cluster.runner(host), size, sample=locate_database(host))
        if size and second:
            upload = estimate_upload(cluster.runner(second), size, sample=locate_database(second))
    return replace(decision, download_seconds=download or 0.0, second_node_seconds=upload or 0.0)


def summarise_transfer_times(decision: BackupDecision) -> LabelledLines:
    """The link to a store is not measured, so a store gets no time."""
    times = ((decision.download_seconds, "this machine"), (decision.second_node_seconds, decision.second))
    if max(seconds for seconds, _ in times) < MIN_SHOWN_SECONDS:
        return ()
    parts = (f"{format_duration(max(1, round(seconds)))} to {target}" for seconds, target in times if seconds)
    return (("Copying", f"about {', then '.join(parts)}"),)
