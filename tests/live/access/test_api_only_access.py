"""A control plane without SSH: monitored through etcd's pods, and changed through debug pods."""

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
from etcdtui.procedures.engine.events import Event
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from etcdtui.remote.host_download import HostFileSpec, download_from_host
from tests.live.lab_client import LabClient, list_debug_pod_namespaces
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.waiting import PROBE_INTERVAL, PROCEDURE_TIMEOUT, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

HOST = "masternode2"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(ssh="none", keys=300) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path) -> Iterator[LabMonitor]:
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        monitor.cluster.delete_debug_pods()
        lab.run_action("allow-pods")


def run_backup(operations: Operations, monitor: LabMonitor) -> Finished:
    """Run a backup on HOST and return its final event."""
    events: list[Event] = []
    operations.run(operations.plan(BackupRequest(HOST), monitor.wait_until_healthy().view), events.append)
    poll_until(lambda: any(isinstance(event, Finished) for event in events), timeout=PROCEDURE_TIMEOUT)
    return next(event for event in events if isinstance(event, Finished))


@pytest.mark.tier("ci")
def test_monitoring_through_the_api_measures_latency_without_creating_pods(monitor: LabMonitor) -> None:
    observed = monitor.wait_until_healthy(
        lambda observed: all(e.linearizable.samples for e in observed.view.endpoints)
    )
    assert [host.access_method for host in observed.view.hosts] == [AccessMethod.API] * 3
    assert {endpoint.transport for endpoint in observed.view.endpoints} == {EndpointTransport.PIPE}
    assert not any(host.facts.value.has_host_access for host in observed.view.hosts if host.facts.value)
    assert list_debug_pod_namespaces(monitor.lab) == []
    with pytest.raises(Unreachable, match="reachable only through the API"):
        monitor.cluster.runner(HOST).run(("true",), timeout=WAIT_TIMEOUT)


@pytest.mark.tier("ci")
def test_backup_through_a_debug_pod_is_downloaded_and_the_pod_is_deleted(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    operations = Operations(monitor.cluster, tmp_path)
    plan = operations.plan(BackupRequest(HOST), monitor.wait_until_healthy().view)
    assert (plan.steps[0].title, plan.steps[0].argv[:2]) == (f"Start a debug pod on {HOST}", ("oc", "debug"))
    finished = run_backup(operations, monitor)
    assert finished.ending is Ending.DONE, finished.message
    assert list(monitor.cluster.config.backups.directory.glob("**/snapshot_*.db"))
    poll_until(lambda: list_debug_pod_namespaces(monitor.lab) == [])
    operations.close()


def test_download_resumes_after_its_stream_is_cut(monitor: LabMonitor, tmp_path: Path) -> None:
    size = 24 * BLOCK_BYTES + 12345
    file = LabClient(monitor.lab).root(HOST) / "var/tmp/large.bin"
    file.write_bytes(os.urandom(size))
    cuts: list[int] = []

    def cut_stream_once(progress: TransferProgress) -> None:
        if not cuts and progress.done >= size / 2:
            cuts.append(progress.done)
            monitor.lab.run_action("cut-streams")

    monitor.cluster.open_host(HOST)
    runner = monitor.cluster.runner(HOST)
    (fetched,) = download_from_host(
        runner, [HostFileSpec("/var/tmp/large.bin", size)], tmp_path / "here", progress=cut_stream_once
    )
    assert fetched.path.read_bytes() == file.read_bytes() and cuts


@pytest.mark.tier("ci")
def test_debug_pod_uses_the_next_namespace_when_the_first_rejects_it(monitor: LabMonitor) -> None:
    monitor.lab.run_action("restrict-pods")
    assert monitor.cluster.open_host(HOST) is AccessMethod.DEBUG_POD
    monitor.wait_until(
        lambda observed: any(host.access_method is AccessMethod.DEBUG_POD for host in observed.view.hosts)
    )
    assert list_debug_pod_namespaces(monitor.lab) == ["openshift-etcd"]


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("action", "message"),
    [
        ("deny-pods", "may not create pods in namespace default"),
        ("deny-exec", "may not get pods/exec and create pods/exec in namespace default"),
        ("restrict-all-pods", "violates PodSecurity"),
    ],
)
def test_forbidden_debug_pod_names_the_missing_permission_or_policy(
    monitor: LabMonitor, action: str, message: str
) -> None:
    monitor.lab.run_action(action)
    with pytest.raises(Forbidden, match=message):
        monitor.cluster.open_host(HOST)
    assert list_debug_pod_namespaces(monitor.lab) == []


def test_host_with_a_stopped_kubelet_is_reported_as_unreachable_with_that_reason(monitor: LabMonitor) -> None:
    monitor.lab.run_action("kubelet-off", HOST)
    try:
        message = f"cannot reach {HOST}: its kubelet does not answer"
        monitor.wait_until(
            lambda observed: any(message in str(host.link.problem) for host in observed.view.hosts)
        )
    finally:
        monitor.lab.run_action("kubelet-on", HOST)


OPEN_HOST_SCRIPT = """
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


def test_debug_pod_of_a_killed_process_is_deleted_at_the_next_start(lab: Lab, tmp_path: Path) -> None:
    args = [sys.executable, "-c", OPEN_HOST_SCRIPT, str(lab.config), str(tmp_path / "killed"), HOST]
    with subprocess.Popen(args, stdout=subprocess.PIPE) as process:
        assert process.stdout and process.stdout.readline() == b"open\n"
        assert list_debug_pod_namespaces(lab) == ["default"]
        process.send_signal(signal.SIGKILL)
    with monitor_lab(lab, tmp_path):
        poll_until(lambda: list_debug_pod_namespaces(lab) == [])


def test_deleting_own_debug_pods_spares_the_pod_of_another_session(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    with monitor_lab(monitor.lab, tmp_path / "other") as other:
        threads = [
            threading.Thread(target=session.cluster.open_host, args=(HOST,)) for session in (monitor, other)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        other.cluster.delete_debug_pods()
        assert monitor.cluster.runner(HOST).run(("true",), timeout=WAIT_TIMEOUT).ok


def test_probe_finds_damaged_data_in_the_pod_of_a_crashed_member(monitor: LabMonitor) -> None:
    member = monitor.observe().member(HOST).member.id
    monitor.lab.run_action("damage-data", HOST)
    try:
        monitor.wait_until(lambda observed: observed.member(HOST).state is MemberState.DOWN)

        def has_damage_signature() -> bool:
            own_host = monitor.cluster.probe_member(member, lambda probe: None).own_host
            assert own_host is not None
            return any(
                signature.name == "damaged"
                for container in own_host.containers
                for signature in container.signatures
            )

        poll_until(has_damage_signature, interval=PROBE_INTERVAL)
    finally:
        monitor.lab.run_action("repair-data", HOST)
    monitor.wait_until_healthy()


def start_etcdtui(monitor: LabMonitor, *args: str) -> subprocess.Popen[str]:
    """Start etcdtui in a separate process that prints its events as JSON."""
    return subprocess.Popen(
        [sys.executable, "-m", "etcdtui", *args, "--config", str(monitor.lab.config), "--yes", "--json"],
        env={**os.environ, "XDG_STATE_HOME": str(monitor.state), "XDG_DATA_HOME": str(monitor.state)},
        stdout=subprocess.PIPE,
        text=True,
    )


def parse_step_state(line: str) -> tuple[str, str]:
    event = json.loads(line)
    return event.get("step", ""), event.get("state", "")


@pytest.mark.parametrize("phase", [f"open {HOST}", "take"])
def test_backup_killed_with_a_debug_pod_resumes_and_leaves_no_debug_pod(
    monitor: LabMonitor, phase: str
) -> None:
    with start_etcdtui(monitor, "backup", "--host", HOST) as process:
        assert process.stdout is not None
        poll_until(lambda: parse_step_state(process.stdout.readline())[0] == phase)  # type: ignore[union-attr]
        process.kill()
    with start_etcdtui(monitor, "resume") as process:
        output, _ = process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 0, output
    poll_until(lambda: list_debug_pod_namespaces(monitor.lab) == [])


def test_backup_survives_a_restart_of_the_api(monitor: LabMonitor) -> None:
    """The API restarts after the backup script, which queries the API itself and fails without it."""
    with start_etcdtui(monitor, "backup", "--host", HOST) as process:
        assert process.stdout is not None
        poll_until(lambda: parse_step_state(process.stdout.readline())[0] == "verify")  # type: ignore[union-attr]
        monitor.lab.run_action("api-down")
        time.sleep(3)  # longer than any pending request takes
        monitor.lab.run_action("api-up")
        output, _ = process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 0, output
    poll_until(lambda: list_debug_pod_namespaces(monitor.lab) == [])


def test_requests_to_the_etcd_gateway_fall_back_to_python_when_openssl_is_missing(
    monitor: LabMonitor,
) -> None:
    """The responses and the errors are the same as with openssl."""
    view = monitor.wait_until_healthy().view
    layout = monitor.cluster.get_read_layout(HOST, etcd=True)
    runner = monitor.cluster.runner(HOST)
    detected = parse_access(runner.run(build_access_script(layout), timeout=WAIT_TIMEOUT).stdout)
    access = replace(detected, openssl="", python=sys.executable)

    def request_version(url: str, access: HostAccess = access) -> bytes:
        pipe = open_gateway_pipe(QueryHost(HOST, runner, access, layout.sudo, 1), url)
        try:
            return b"".join(
                answer.response.body
                for answer in pipe.send_requests([gateway_api.make_version_request()], WAIT_TIMEOUT)
            )
        finally:
            pipe.close()

    assert all(b"etcdserver" in request_version(endpoint.url) for endpoint in view.endpoints)
    with socket.socket() as silent:  # a port of its own on which nothing listens
        silent.bind(("127.0.0.1", 0))
        with pytest.raises(ConnectionRefused, match="Connection refused"):
            request_version(f"https://127.0.0.1:{silent.getsockname()[1]}")
    with pytest.raises(ClientCertificateInvalid, match="could not read certificate"):
        request_version(view.endpoints[0].url, replace(access, certificate="/nonexistent"))
    with pytest.raises(TlsFailed, match="not signed by the configured CA"):
        request_version(view.endpoints[0].url, replace(access, ca=access.certificate))
