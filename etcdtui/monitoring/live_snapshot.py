"""Reads the data of the running cluster by a snapshot of a follower, which is held here meanwhile.

etcd only copies its file for that, as for a backup, and nothing is written on a host, so it works under
NOSPACE. Listing the keys instead would make etcd load every value. The snapshot holds secrets: it goes into a
file without a name, which is gone with this process however that ends.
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

PATIENCE = 10.0  # seconds without a byte
ROOM = 64 << 20  # bytes that stay free on this machine
SNAPSHOT, KEYS = "the snapshot", "the keys"

Progress = Callable[[str, int, int], None]
"""Receives what is read, and how much of it."""


def measure_live(
    query_host: QueryHost, view: ClusterView, progress: Progress, cancelled: Callable[[], bool]
) -> Space:
    """Raises NotAllowed, Cancelled, LocalFault, and the errors of the connection to etcd."""
    instead = f"Measure a backup instead: {name_command('space BACKUP')}"
    with _hold_snapshot(query_host, view, progress, cancelled, instead) as path:
        return measure_space(path, partial(progress, KEYS), cancelled)


@contextmanager
def open_live(
    query_host: QueryHost, view: ClusterView, progress: Progress, cancelled: Callable[[], bool]
) -> Iterator[Contents | ListedKeys]:
    """Raises as ``measure_live``."""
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
        raise Unreachable(f"No member of {view.name} responds, so its data cannot be read.", instead)
    if not _has_gateway(query_host, endpoint):
        raise NotAllowed(
            f"etcd's HTTP gateway cannot be used from {query_host.host}, and only it sends a snapshot.",
            instead,
            code=Refusal.NO_ACCESS,
        )
    expected = endpoint.status.value.db_size
    with faults("The snapshot cannot be held in the temporary folder"), tempfile.TemporaryFile() as file:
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
            f"The snapshot needs {size(needed + ROOM)} in {folder} while it is read; {size(free)} are free.",
            "Name a larger folder in TMPDIR.",
            code=Refusal.DISK_FULL,
        )


def _download(pipe: GatewayPipe, cancelled: Callable[[], bool]) -> Iterator[bytes]:
    for part in pipe.download(REQUEST, PATIENCE):
        if cancelled():
            raise Cancelled("The snapshot was stopped.")
        if part.status != 200:
            json_of(part, "the request for a snapshot")  # raises etcd's reason
        yield part.body
