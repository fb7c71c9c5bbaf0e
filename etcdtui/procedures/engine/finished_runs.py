"""The records of finished runs on the hosts, from which other machines learn about them."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

import msgspec

from etcdtui.advice_text import encode_as_text
from etcdtui.config.operator_process import OperatorProcess, get_current_process
from etcdtui.openshift.host.lock_state import MAX_RECORD_BYTES
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.locking.shared_record import RunPublisher
from etcdtui.procedures.engine.procedure import ClusterAccess, Procedure
from etcdtui.procedures.kinds import get_kind
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.shell import load_script

MAX_KEPT_RUNS = 20  # on each host
MAX_FILE_BYTES = MAX_RECORD_BYTES * 3 // 2  # the record is in base64
REQUEST_TIMEOUT = 10.0


@dataclass(frozen=True, slots=True)
class FinishedRun:
    """A stored format, in one line of JSON. ``record`` is for ``unpack_record``."""

    id: str
    kind: str
    title: str
    who: OperatorProcess
    started_at: float
    finished_at: float
    record: bytes


def keep_finished_run(procedure: Procedure, cluster: ClusterAccess, history: RunHistory) -> None:
    """Store the run on the hosts that it has locked. A failure does not change its result."""
    if not get_kind(procedure.kind).attended:
        return
    publisher = RunPublisher(procedure, history, cluster.now)
    publisher.note_hosts(cluster.view())
    _, _, record = publisher.pack(()).partition(b"\n")
    started_at, who = history.entries[0].at, get_current_process()
    run = FinishedRun(procedure.id, procedure.kind, procedure.title, who, started_at, cluster.now(), record)
    hosts = [host for host in _list_hosts(cluster) if host in history.locked_hosts]
    with suppress(UnicodeError):  # as in a file name
        data = msgspec.json.encode(run, enc_hook=encode_as_text)
        _run_on_hosts(cluster, hosts, "records/keep", (run.id, str(len(data)), str(MAX_KEPT_RUNS)), data)


def read_finished_runs(cluster: ClusterAccess) -> list[FinishedRun]:
    """Return the intact records of the hosts that answer, newest first. There may have been other runs."""
    runs = {}
    for output in _run_on_hosts(cluster, _list_hosts(cluster), "records/read", (str(MAX_FILE_BYTES),)):
        for line in output.splitlines():
            with suppress(msgspec.DecodeError, ValueError, RecursionError):
                run = msgspec.json.decode(line, type=FinishedRun)
                runs[run.id] = run
    return sorted(runs.values(), key=lambda run: run.started_at, reverse=True)


def _list_hosts(cluster: ClusterAccess) -> list[str]:
    hosts = cluster.view().hosts
    return [host.name for host in hosts if host.link.problem is None and host.access_method.has_host_access]


def _run_on_hosts(
    cluster: ClusterAccess, hosts: Iterable[str], script: str, arguments: tuple[str, ...], stdin: bytes = b""
) -> list[bytes]:
    def run_on(host: str) -> bytes:
        layout = cluster.get_layout(host)
        sudo, _ = split_sudo_prefix(layout.sudo)  # the same user as for the lock, whose directory this is
        directory = layout.resolve(layout.jobs).rstrip("/")
        argv = (*sudo, "sh", "-c", load_script(script), "etcdtui-records", directory, *arguments)
        return cluster.runner(host).run(argv, timeout=REQUEST_TIMEOUT, stdin=stdin).stdout

    outcomes = call_for_each("accessing the records of runs", run_on, hosts, runtime=cluster.runtime)
    return [outcome.value for outcome in outcomes.values() if isinstance(outcome, Value)]
