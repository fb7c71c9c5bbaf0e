"""Reads the data of the running cluster from a temporary local snapshot of a follower.

As with a backup, etcd only has to copy its file, and nothing is written on a host, so this works during a
NOSPACE alarm. Listing the keys instead would make etcd load every value. The snapshot contains secrets, so it
goes into an unnamed file, which disappears with this process however it exits.
"""

import tempfile
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from etcdtui.advice_text import Advice
from etcdtui.errors import Cancelled, NotAllowed, Unreachable
from etcdtui.etcd.gateway_api import parse_json_response
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.key_inventory import take_inventory
from etcdtui.etcd.snapshot.space_usage import measure_space
from etcdtui.etcd.snapshot_stream import SNAPSHOT_REQUEST, decode_snapshot
from etcdtui.guidance.current_hints import format_cli_command, get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import LocalFileError, translate_os_errors
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.cluster.view import ClusterView, EndpointTransport, EndpointView
from etcdtui.model.space.inventory import KeyInventory
from etcdtui.monitoring.gateway_connection import open_gateway_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.listed_keys import ListedKeys, list_keys
from etcdtui.remote.compression import compress_streams
from etcdtui.remote.etcd_pipe import GatewayPipe
from etcdtui.temporary_space import choose_temporary_directory

DOWNLOAD_IDLE_TIMEOUT = 10.0  # seconds without receiving any data
MIN_FREE_BYTES = 64 << 20  # must remain free on this machine
SNAPSHOT_PHASE, KEYS_PHASE = "the snapshot", "the keys"

LiveReadProgress = Callable[[str, int, int], None]
"""A callback that receives what is being read, the amount read so far, and the total."""

HostGetter = Callable[[EndpointView], QueryHost]
"""Returns the host from which an endpoint is queried."""


def measure_live_space(
    get_host: HostGetter, view: ClusterView, progress: LiveReadProgress, cancelled: Callable[[], bool]
) -> SpaceUsage:
    """Measure what fills the running cluster's database.

    Raises NotAllowed, Cancelled, LocalFileError, and the errors of the connection to etcd.
    """
    fallback_hint = Advice("Measure a backup instead:", format_cli_command("space BACKUP"))
    with _open_temporary_snapshot(get_host, view, progress, cancelled, fallback_hint) as path:
        return measure_space(path, partial(progress, KEYS_PHASE), cancelled)


def take_live_inventory(
    get_host: HostGetter, view: ClusterView, progress: LiveReadProgress, cancelled: Callable[[], bool]
) -> KeyInventory:
    """Measure the running cluster and list its keys. Raises the same errors as ``measure_live_space``."""
    fallback_hint = get_hint_style().choose_wording(
        "Explore a backup instead: open it from :backups, then press e.",
        Advice("Measure a backup instead:", format_cli_command("space BACKUP")),
    )
    with _open_temporary_snapshot(get_host, view, progress, cancelled, fallback_hint) as path:
        return take_inventory(path, partial(progress, KEYS_PHASE), cancelled)


@contextmanager
def open_live_contents(
    get_host: HostGetter, view: ClusterView, progress: LiveReadProgress, cancelled: Callable[[], bool]
) -> Iterator[SnapshotReader | ListedKeys]:
    """Open the keys of the running cluster. Raises the same errors as ``measure_live_space``."""
    endpoint = view.choose_best_endpoint()
    if endpoint is not None and not _has_gateway(get_host(endpoint), endpoint):
        yield list_keys(get_host(endpoint), endpoint.url, partial(progress, KEYS_PHASE), cancelled)
        return
    fallback_hint = "Compare it with a newer backup instead."
    with (
        _open_temporary_snapshot(get_host, view, progress, cancelled, fallback_hint) as path,
        SnapshotReader(path, cancelled=cancelled) as contents,
    ):
        yield contents


@contextmanager
def _open_temporary_snapshot(
    get_host: HostGetter,
    view: ClusterView,
    progress: LiveReadProgress,
    cancelled: Callable[[], bool],
    fallback_hint: str,
) -> Iterator[Path]:
    """Download a snapshot into an unnamed temporary file, and yield a path that is valid inside the block."""
    endpoint = view.choose_best_endpoint()
    if endpoint is None or endpoint.status.value is None:
        raise Unreachable(
            f"No member of {view.name} is responding, so its data cannot be read.",
            Advice(advise_on_connection(view, ""), fallback_hint),
        )
    query_host = get_host(endpoint)
    if not _has_gateway(query_host, endpoint):
        raise NotAllowed(
            f"A snapshot requires etcd's HTTP gateway, which cannot be used from {query_host.host}.",
            fallback_hint,
            code=Refusal.NO_ACCESS,
        )
    expected_bytes = endpoint.status.value.db_size
    query_host = replace(query_host, runner=compress_streams(query_host.runner, expected_bytes))
    with (
        translate_os_errors("Cannot store the snapshot in the temporary directory"),
        tempfile.TemporaryFile(dir=_choose_directory(expected_bytes)) as file,
    ):
        with closing(open_gateway_pipe(query_host, endpoint.url, endpoint.port or None, bulk=True)) as pipe:
            for chunk in decode_snapshot(_download_snapshot(pipe, cancelled)):
                file.write(chunk)
                progress(SNAPSHOT_PHASE, file.tell(), expected_bytes)
        file.flush()
        yield Path(f"/dev/fd/{file.fileno()}")


def _has_gateway(query_host: QueryHost, endpoint: EndpointView) -> bool:
    return endpoint.transport is not EndpointTransport.ETCDCTL and query_host.access.can_open_pipe


def _choose_directory(snapshot_bytes: int) -> str:
    try:
        return choose_temporary_directory(snapshot_bytes + MIN_FREE_BYTES)
    except LocalFileError as error:
        if error.disk_full:
            raise NotAllowed(error.message, error.hint, code=Refusal.DISK_FULL) from error
        raise


def _download_snapshot(pipe: GatewayPipe, cancelled: Callable[[], bool]) -> Iterator[bytes]:
    for part in pipe.stream_response(SNAPSHOT_REQUEST, DOWNLOAD_IDLE_TIMEOUT):
        if cancelled():
            raise Cancelled("The snapshot was stopped.")
        if part.status != 200:
            parse_json_response(part, "the request for a snapshot")  # raises etcd's reason
        yield part.body
