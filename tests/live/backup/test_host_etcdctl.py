"""etcdctl in its container and on the host, beside OpenShift's backup script, which overwrites the latter."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.etcd.commands import make_etcdctl_command, make_get_at_revision_command
from etcdtui.openshift.host.host_output import parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event, StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.labs.restore_runs import PhraseTypingRun
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live
HOST = "masternode2"


@pytest.fixture(scope="module")
def monitor(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LabMonitor]:
    with Lab(keys=50) as lab, monitor_lab(lab, tmp_path_factory.mktemp("state")) as started:
        started.wait_until_healthy()
        yield started


def read_access(monitor: LabMonitor):
    script = build_access_script(monitor.cluster.get_layout(HOST))
    return parse_access(monitor.cluster.runner(HOST).run(script, timeout=WAIT_TIMEOUT).stdout, HOST)


def make_client(monitor: LabMonitor) -> EtcdctlClient:
    access = read_access(monitor).make_client_access(monitor.cluster.get_layout(HOST).sudo)
    return EtcdctlClient(monitor.cluster.runner(HOST), access)


def run_backup_script(monitor: LabMonitor, directory: Path) -> None:
    layout = monitor.cluster.get_layout(HOST)
    argv = (*layout.sudo, layout.resolve(layout.backup_script), str(directory))
    result = monitor.cluster.runner(HOST).run(argv, timeout=WAIT_TIMEOUT)
    assert result.ok, result.stderr_text()


def test_error_of_etcdctl_in_the_container_is_reported_instead_of_that_of_crictl(monitor):
    client = make_client(monitor)
    with pytest.raises(EtcdctlFailed) as raised:
        client.run("read", make_get_at_revision_command(client.access, 10**12))
    assert "command terminated with exit code" in raised.value.stderr
    assert raised.value.reason == "etcdserver: mvcc: required revision is a future revision"


def test_backup_script_succeeds_while_etcdtui_runs_etcdctl_on_the_same_host(monitor, tmp_path):
    run_backup_script(monitor, tmp_path / "first")
    client = make_client(monitor)
    watch = make_etcdctl_command(client.access, "watch", "--prefix", "--rev=1", "/")
    stream = client.runner.stream(watch, timeout=WAIT_TIMEOUT)
    try:
        assert stream.receive(WAIT_TIMEOUT), stream.stderr()
        run_backup_script(monitor, tmp_path / "second")
    finally:
        stream.close()


def test_backup_is_retried_after_somebody_elses_etcdctl_made_the_script_fail(monitor, tmp_path):
    run_backup_script(monitor, tmp_path / "first")
    access = read_access(monitor)
    view = monitor.wait_until_healthy().view
    plan = Operations(monitor.cluster, tmp_path).plan(BackupRequest(host=HOST, second_node=False), view)
    files = (f"--cacert={access.ca}", f"--cert={access.certificate}", f"--key={access.key}")
    argv = (access.etcdctl, f"--endpoints={access.endpoints[0]}", *files, "watch", "/nothing")
    with subprocess.Popen(argv, env={}) as etcdctl:

        class Run(PhraseTypingRun):
            def _emit(self, event: Event) -> None:
                if isinstance(event, StepChanged) and "Text file busy" in event.message:
                    etcdctl.kill()
                super()._emit(event)

        run = Run(monitor, plan, Journal(tmp_path / "journal"))
        try:
            finished = run.run()
            assert etcdctl.poll() is not None, "the first attempt did not fail"
        finally:
            etcdctl.kill()
    assert (finished.ending, run.failures) == (Ending.DONE, [])


def test_hosts_etcdctl_is_used_once_the_containers_have_stopped(monitor, tmp_path):
    run_backup_script(monitor, tmp_path / "first")
    client, layout = make_client(monitor), monitor.cluster.get_layout(HOST)
    Path(layout.resolve(layout.manifests), "etcd-pod.yaml").rename(tmp_path / "etcd-pod.yaml")
    url = monitor.wait_until(lambda _: not read_access(monitor).container).member("masternode1").endpoint.url
    assert client.request_json("read", "get", "health", url=url, command_timeout="10s")
