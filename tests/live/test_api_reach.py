"""A control plane without SSH: monitored through etcd's pods, and changed through debug pods."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import ClientCertificateInvalid, ConnectionRefused, Forbidden, TlsFailed, Unreachable
from etcdtui.etcd import gateway_api
from etcdtui.local_files import BLOCK_BYTES, TransferProgress
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import MemberState
from etcdtui.model.cluster.view import EndpointTransport
from etcdtui.monitoring.gateway_connection import open_gateway_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.openshift.host.host_output import HostAccess, parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event, Finished
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from etcdtui.remote.host_download import HostFileSpec, download_from_host
from tests.live.lab_client import LabClient, debug_pods
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.waiting import GIVE_UP, until

pytestmark = [pytest.mark.live, pytest.mark.long]

HOST = "masternode2"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(ssh="none", keys=300) as running:
        yield running


@pytest.fixture
def watch(lab: Lab, tmp_path: Path) -> Iterator[Watched]:
    with watched(lab, tmp_path) as watch:
        yield watch
        watch.cluster.delete_debug_pods()
        lab.run_action("allow-pods")


def ended(operations: Operations, watch: Watched) -> Finished:
    """Run a backup on HOST and return its final event."""
    events: list[Event] = []
    operations.run(operations.plan(BackupRequest(HOST), watch.look().view), events.append)
    until(lambda: any(isinstance(event, Finished) for event in events))
    return next(event for event in events if isinstance(event, Finished))


def test_looking_gives_latencies_and_makes_nothing(watch: Watched) -> None:
    seen = watch.until(lambda seen: all(e.linearizable.samples for e in seen.view.endpoints))
    assert [host.access_method for host in seen.view.hosts] == [AccessMethod.API] * 3
    assert {endpoint.transport for endpoint in seen.view.endpoints} == {EndpointTransport.PIPE}
    assert not any(host.facts.value.has_host_access for host in seen.view.hosts if host.facts.value)
    assert debug_pods(watch.lab) == []
    with pytest.raises(Unreachable, match="reachable only through the API"):
        watch.cluster.runner(HOST).run(("true",), timeout=GIVE_UP)


def test_a_backup_comes_here_and_no_pod_stays(watch: Watched, tmp_path: Path) -> None:
    operations = Operations(watch.cluster, tmp_path)
    plan = operations.plan(BackupRequest(HOST), watch.look().view)
    assert (plan.steps[0].title, plan.steps[0].argv[:2]) == (f"Start a debug pod on {HOST}", ("oc", "debug"))
    finished = ended(operations, watch)
    assert finished.ending is Ending.DONE, finished.message
    assert list(watch.cluster.config.backups.directory.glob("**/snapshot_*.db"))
    until(lambda: debug_pods(watch.lab) == [])
    operations.close()


@pytest.mark.parametrize("share", [0.1, 0.5, 0.99])
def test_a_download_goes_on_after_its_stream_was_cut(watch: Watched, tmp_path: Path, share: float) -> None:
    size = 24 * BLOCK_BYTES + 12345
    file = LabClient(watch.lab).root(HOST) / "var/tmp/large.bin"
    file.write_bytes(os.urandom(size))
    cuts: list[int] = []

    def moved(progress: TransferProgress) -> None:
        if not cuts and progress.done >= share * size:
            cuts.append(progress.done)
            watch.lab.run_action("cut-streams")

    watch.cluster.open_host(HOST)
    runner = watch.cluster.runner(HOST)
    (came,) = download_from_host(
        runner, [HostFileSpec("/var/tmp/large.bin", size)], tmp_path / "here", progress=moved
    )
    assert came.path.read_bytes() == file.read_bytes() and cuts


def test_a_namespace_that_refuses_is_passed_over(watch: Watched) -> None:
    watch.lab.run_action("restrict-pods")
    assert watch.cluster.open_host(HOST) is AccessMethod.DEBUG_POD
    watch.until(lambda seen: any(host.access_method is AccessMethod.DEBUG_POD for host in seen.view.hosts))
    assert debug_pods(watch.lab) == ["openshift-etcd"]


@pytest.mark.parametrize(
    ("action", "told"),
    [
        ("deny-pods", "may not create pods in namespace default"),
        ("deny-exec", "may not get pods/exec and create pods/exec in namespace default"),
        ("restrict-all-pods", "violates PodSecurity"),
    ],
)
def test_what_is_lacking_is_named(watch: Watched, action: str, told: str) -> None:
    watch.lab.run_action(action)
    with pytest.raises(Forbidden, match=told):
        watch.cluster.open_host(HOST)
    assert debug_pods(watch.lab) == []


def test_a_node_without_its_kubelet_says_so(watch: Watched) -> None:
    watch.lab.run_action("kubelet-off", HOST)
    try:
        said = f"cannot reach {HOST}: its kubelet does not answer"
        watch.until(lambda seen: any(said in str(host.link.problem) for host in seen.view.hosts))
    finally:
        watch.lab.run_action("kubelet-on", HOST)


KILLED = """
import sys, time
from pathlib import Path
from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
cluster = Cluster(clusters.load_config(Path(sys.argv[1])).get_cluster(None), Path(sys.argv[2]))
cluster.start()
cluster.wait(lambda view: any(h.name == sys.argv[3] and h.link.read_at for h in view.hosts), 60)
cluster.open_host(sys.argv[3])
print("open", flush=True)
time.sleep(600)
"""


def test_what_a_killed_run_left_goes_at_the_next_start(lab: Lab, tmp_path: Path) -> None:
    words = [sys.executable, "-c", KILLED, str(lab.config), str(tmp_path / "killed"), HOST]
    with subprocess.Popen(words, stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline() == b"open\n"
        assert debug_pods(lab) == ["default"]
        process.send_signal(signal.SIGKILL)
    with watched(lab, tmp_path):
        until(lambda: debug_pods(lab) == [])


def test_two_at_once_have_a_pod_each(watch: Watched, tmp_path: Path) -> None:
    with watched(watch.lab, tmp_path / "other") as other:
        both = [threading.Thread(target=one.cluster.open_host, args=(HOST,)) for one in (watch, other)]
        for thread in both:
            thread.start()
        for thread in both:
            thread.join()
        other.cluster.delete_debug_pods()
        assert watch.cluster.runner(HOST).run(("true",), timeout=GIVE_UP).ok


def test_why_etcd_ends_is_told_by_its_pod(watch: Watched) -> None:
    member = watch.look().member(HOST).member.id
    watch.lab.run_action("damage-data", HOST)
    try:
        watch.until(lambda seen: seen.member(HOST).state is MemberState.DOWN)

        def known() -> bool:
            own = watch.cluster.probe_member(member, lambda probe: None).own_host
            assert own is not None
            return any(sign.name == "damaged" for each in own.containers for sign in each.signatures)

        until(known)
    finally:
        watch.lab.run_action("repair-data", HOST)
    watch.healthy()


def command(watch: Watched, *words: str) -> subprocess.Popen[str]:
    """Start etcdtui in a separate process that prints its events as JSON."""
    return subprocess.Popen(
        [sys.executable, "-m", "etcdtui", *words, "--config", str(watch.lab.config), "--yes", "--json"],
        env={**os.environ, "XDG_STATE_HOME": str(watch.state), "XDG_DATA_HOME": str(watch.state)},
        stdout=subprocess.PIPE,
        text=True,
    )


def step_of(line: str) -> tuple[str, str]:
    told = json.loads(line)
    return told.get("step", ""), told.get("state", "")


@pytest.mark.parametrize("phase", ["take", "bring", f"open {HOST}", "verify", "prove", "manifest"])
def test_killed_in_any_phase_it_goes_on_and_nothing_stays(watch: Watched, phase: str) -> None:
    with command(watch, "backup", "--host", HOST) as process:
        assert process.stdout is not None
        until(lambda: step_of(process.stdout.readline())[0] == phase)  # type: ignore[union-attr]
        process.kill()
    with command(watch, "resume") as process:
        told, _ = process.communicate(timeout=GIVE_UP)
    assert process.returncode == 0, told
    until(lambda: debug_pods(watch.lab) == [])


def test_the_api_is_started_anew_in_the_middle_of_a_backup(watch: Watched) -> None:
    """The API restarts after the backup script, which queries the API itself and fails without it."""
    with command(watch, "backup", "--host", HOST) as process:
        assert process.stdout is not None
        until(lambda: step_of(process.stdout.readline())[0] == "verify")  # type: ignore[union-attr]
        watch.lab.run_action("api-down")
        time.sleep(3)  # longer than any pending request takes
        watch.lab.run_action("api-up")
        told, _ = process.communicate(timeout=GIVE_UP)
    assert process.returncode == 0, told
    until(lambda: debug_pods(watch.lab) == [])


def test_an_image_without_openssl_has_python(watch: Watched) -> None:
    """The responses and the errors are the same as with openssl."""
    seen = watch.healthy().view
    layout = watch.cluster.get_read_layout(HOST, etcd=True)
    runner = watch.cluster.runner(HOST)
    found = parse_access(runner.run(build_access_script(layout), timeout=GIVE_UP).stdout)
    access = replace(found, openssl="", python=sys.executable)

    def asked(url: str, access: HostAccess = access) -> bytes:
        pipe = open_gateway_pipe(QueryHost(HOST, runner, access, layout.sudo, 1), url)
        try:
            return b"".join(
                answer.response.body
                for answer in pipe.send_requests([gateway_api.make_version_request()], GIVE_UP)
            )
        finally:
            pipe.close()

    assert all(b"etcdserver" in asked(endpoint.url) for endpoint in seen.endpoints)
    with socket.socket() as silent:  # a port of its own on which nothing listens
        silent.bind(("127.0.0.1", 0))
        with pytest.raises(ConnectionRefused, match="Connection refused"):
            asked(f"https://127.0.0.1:{silent.getsockname()[1]}")
    with pytest.raises(ClientCertificateInvalid, match="could not read certificate"):
        asked(seen.endpoints[0].url, replace(access, certificate="/nonexistent"))
    with pytest.raises(TlsFailed, match="not signed by the configured CA"):
        asked(seen.endpoints[0].url, replace(access, ca=access.certificate))
