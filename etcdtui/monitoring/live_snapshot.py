"""Reads the data of the running cluster from a temporary local snapshot of a follower.

As with a backup, etcd only has to copy its file, and nothing is written on a host, so this works during a
NOSPACE alarm. Listing the keys instead would make etcd load every value. The snapshot contains secrets, so it
goes into an unnamed file, which disappears with this process however it exits.
"""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

from etcdtui.errors import Cancelled, NotAllowed, Unreachable
from etcdtui.etcd.gateway_api import json_of
from etcdtui.etcd.snapshot.contents import Contents
from etcdtui.etcd.snapshot.space import measure_space
from etcdtui.etcd.snapshot_stream import REQUEST, decode_snapshot
from etcdtui.local_files import faults
from etcdtui.model.cluster.view import ClusterView, EndpointView, Transport
from etcdtui.model.hints import name_command
from etcdtui.model.space import Space
from etcdtui.monitoring.gateway_connection import open_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.monitoring.listed_keys import ListedKeys, list_keys
from etcdtui.refusals import Refusal
from etcdtui.remote.etcd_pipe import GatewayPipe
from etcdtui.text import size

PATIENCE = 10.0  # seconds without receiving any data
ROOM = 64 << 20  # must remain free on this machine
SNAPSHOT, KEYS = "the snapshot", "the keys"

Progress = Callable[[str, int, int], None]
"""A callback that receives what is being read, the amount read so far, and the total."""


def measure_live(
    query_host: QueryHost, view: ClusterView, progress: Progress, cancelled: Callable[[], bool]
) -> Space:
    """Measure what fills the running cluster's database.

    Raises NotAllowed, Cancelled, LocalFault, and the errors of the connection to etcd.
    """
    instead = f"Measure a backup instead: {name_command('space BACKUP')}"
    with _hold_snapshot(query_host, view, progress, cancelled, instead) as path:
        return measure_space(path, partial(progress, KEYS), cancelled)


@contextmanager
def open_live(
    query_host: QueryHost, view: ClusterView, progress: Progress, cancelled: Callable[[], bool]
) -> Iterator[Contents | ListedKeys]:
    """Open the keys of the running cluster. Raises the same errors as ``measure_live_space``."""
    endpoint = view.best_endpoint()
    if endpoint is not None and not _has_gateway(query_host, endpoint):
        yield list_keys(query_host, endpoint.url, partial(progress, KEYS), cancelled)
        return
    instead = "Compare it with a newer backup instead."
    with (
        _hold_snapshot(query_host, view, progress, cancelled, instead) as path,
        Contents(path, cancelled=cancelled) as contents,
    ):
        yield contents


@contextmanager
def _hold_snapshot(
    query_host: QueryHost, view: ClusterView, progress: Progress, cancelled: Callable[[], bool], instead: str
) -> Iterator[Path]:
    endpoint = view.best_endpoint()
    if endpoint is None or endpoint.status.value is None:
        raise Unreachable(f"No member of {view.name} is responding, so its data cannot be read.", instead)
    if not _has_gateway(query_host, endpoint):
        raise NotAllowed(
            f"A snapshot requires etcd's HTTP gateway, which cannot be used from {query_host.host}.",
            instead,
            code=Refusal.NO_ACCESS,
        )
    expected = endpoint.status.value.db_size
    with faults("Cannot store the snapshot in the temporary directory"), tempfile.TemporaryFile() as file:
        _check_room(expected)
        with closing(open_pipe(query_host, endpoint.url, endpoint.port or None, bulk=True)) as pipe:
            for piece in decode_snapshot(_download(pipe, cancelled)):
                file.write(piece)
                progress(SNAPSHOT, file.tell(), expected)
        file.flush()
        yield Path(f"/dev/fd/{file.fileno()}")


def _has_gateway(query_host: QueryHost, endpoint: EndpointView) -> bool:
    return endpoint.way is not Transport.ETCDCTL and query_host.access.can_pipe


def _check_room(needed: int) -> None:
    folder = tempfile.gettempdir()
    if (free := shutil.disk_usage(folder).free) < needed + ROOM:
        raise NotAllowed(
            f"The snapshot temporarily needs {size(needed + ROOM)} in {folder}, "
            f"but only {size(free)} is free.",
            "Set TMPDIR to a directory with more space.",
            code=Refusal.DISK_FULL,
        )


def _download(pipe: GatewayPipe, cancelled: Callable[[], bool]) -> Iterator[bytes]:
    for part in pipe.download(REQUEST, PATIENCE):
        if cancelled():
            raise Cancelled("The snapshot was stopped.")
        if part.status != 200:
            json_of(part, "the request for a snapshot")  # raises etcd's reason
        yield part.body
