"""Backups of a real etcd over real SSH, with and without faults."""

import hashlib
import os
import secrets
import signal
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.backup_lab import HOST, BackupLab, compute_digests
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.store_servers import LOGIN, NGINX, make_certificate, serve_nginx
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=2000) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path) -> Iterator[LabMonitor]:
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor
        monitor.heal()


@pytest.fixture
def single_member(tmp_path: Path) -> Iterator[LabMonitor]:
    """A lab that is cheap to start, and has no election to lose on a busy machine."""
    with Lab(nodes=1, keys=100) as lab, monitor_lab(lab, tmp_path, voters=1) as monitor:
        yield monitor


class TriggeredBackupRun:
    """A backup that is confirmed automatically, and runs actions when their triggers match an event."""

    def __init__(self, monitor: LabMonitor, procedure: Procedure, journal: Journal) -> None:
        self.engine = Engine(procedure, monitor.cluster, journal, self._emit)
        self.events: list[Event] = []
        self.triggers: list[tuple[Callable[[Event], bool], Callable[[], object]]] = []

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        for matches, action in list(self.triggers):
            if matches(event):
                self.triggers.remove((matches, action))
                action()
        if isinstance(event, StepChanged) and UserChoice.PROCEED in event.choices:
            self.engine.answer(UserAnswer(UserChoice.PROCEED, step=event.step))

    def __call__(self) -> Finished:
        return self.engine.run()

    @property
    def wait_reasons(self) -> list[str]:
        return [e.awaiting for e in self.events if isinstance(e, Progress)]


def plan_backup(monitor: LabMonitor) -> Procedure:
    view = monitor.wait_until_healthy().view
    name = f"backup-live-{secrets.token_hex(4)}"
    return backup_plan.plan_backup(
        view, monitor.cluster.get_layout, monitor.cluster.backup_locations, procedure_id=name, now=view.now
    )


def is_snapshot_started(event: Event) -> bool:
    return isinstance(event, StepChanged) and event.step == "take" and event.state is StepState.RUNNING


def is_polling_snapshot_job(event: Event) -> bool:
    return isinstance(event, Progress) and event.step == "take" and "command on" in event.awaiting


def list_backup_sets(monitor: LabMonitor, procedure: Procedure) -> list[BackupSet]:
    layout = monitor.cluster.get_layout(procedure.decision.host)
    names = [path.name for path in Path(procedure.decision.directory).glob("*")]
    files = [name for name in names if not name.endswith(MANIFEST_SUFFIX)]
    assert str(Path(layout.root)) in procedure.decision.directory
    asked_at = monitor.cluster.now()
    monitor.cluster.refresh_view(WAIT_TIMEOUT)  # this does not wait for a host that has just missed a ping
    view = monitor.wait_until(
        lambda observed: observed.view.find_host(procedure.decision.host).facts.read_at > asked_at
    ).view
    backup_sets = [s for s in view.backups if s.host == procedure.decision.host]
    assert sum(len(s.files) for s in backup_sets) == len(files)
    return backup_sets


def list_job_records(procedure: Procedure) -> list[Path]:
    """List the job records on the host. A lab host's files are on this machine."""
    return list(Path(procedure.decision.layout.resolve(procedure.decision.layout.jobs)).glob("*"))


@pytest.mark.tier("quick")
def test_backup_is_verified_stored_everywhere_and_leaves_no_job_record(
    single_member: LabMonitor, tmp_path: Path
) -> None:
    journal = Journal(tmp_path / "journal")
    plan = plan_backup(single_member)
    assert any("is chosen" in reason for reason in plan.reasons)
    run = TriggeredBackupRun(single_member, plan, journal)
    finished = run()
    assert finished.ending is Ending.DONE, finished.message
    assert (
        f"is verified and stored on {plan.decision.host}, on this machine and in “outside”"
        in finished.message
    )
    backup_sets = list_backup_sets(single_member, plan)
    assert len(backup_sets) == 1 and backup_sets[0].is_complete
    assert all(file.mode == 0o600 for file in backup_sets[0].files)
    assert list_job_records(plan) == []
    assert journal.read_run(plan.id).ending is Ending.DONE


def test_backup_completes_after_ssh_drops_during_the_snapshot(monitor: LabMonitor, tmp_path: Path) -> None:
    plan = plan_backup(monitor)
    host = plan.decision.host
    before = len(list_backup_sets(monitor, plan))
    run = TriggeredBackupRun(monitor, plan, Journal(tmp_path / "journal"))
    run.triggers.append((is_snapshot_started, lambda: monitor.lab.run_action("freeze", host)))
    run.triggers.append((is_polling_snapshot_job, lambda: monitor.lab.run_action("stop-ssh", host)))

    def is_connection_lost(event: Event) -> bool:
        return isinstance(event, Progress) and "the command may still run there" in event.awaiting

    def recover_host() -> None:
        monitor.lab.run_action("thaw", host)
        monitor.lab.run_action("start-ssh", host)

    run.triggers.append((is_connection_lost, recover_host))
    finished = run()
    assert finished.ending is Ending.DONE, (finished.message, run.wait_reasons[-3:])
    assert len(list_backup_sets(monitor, plan)) == before + 1


def test_cancelled_backup_stops_the_snapshot_and_reports_leftover_files(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    plan = plan_backup(monitor)
    host = plan.decision.host
    before = len(list_backup_sets(monitor, plan))
    run = TriggeredBackupRun(monitor, plan, Journal(tmp_path / "journal"))
    run.triggers.append((is_snapshot_started, lambda: monitor.lab.run_action("freeze", host)))
    run.triggers.append((is_polling_snapshot_job, run.engine.cancel))

    def is_stop_prompt(event: Event) -> bool:
        return isinstance(event, StepChanged) and event.choices == (UserChoice.STOP, UserChoice.WAIT)

    run.triggers.append((is_stop_prompt, lambda: run.engine.answer(UserAnswer(UserChoice.STOP))))
    finished = run()
    monitor.lab.run_action("thaw", host)
    assert finished.ending is Ending.CANCELLED, finished.message
    after = list_backup_sets(monitor, plan)
    if len(after) == before:
        assert "No files were left behind" in finished.message
    else:
        assert not after[0].is_complete
        assert all(file.name in finished.message for file in after[0].files)
    script = ("pgrep", "-f", f"[s]napshot save {plan.decision.directory}")
    assert monitor.cluster.runner(host).run(script, timeout=WAIT_TIMEOUT).status == 1


def test_backup_fails_with_an_explanation_when_the_script_cannot_reach_the_api(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    monitor.lab.run_action("api-down")
    observed = monitor.wait_until(lambda observed: observed.view.api.problem is not None)
    get_layout = monitor.cluster.get_layout
    name = f"backup-live-{secrets.token_hex(4)}"
    plan = backup_plan.plan_backup(
        observed.view, get_layout, monitor.cluster.backup_locations, procedure_id=name, now=0.0
    )
    assert any("Could not check whether" in reason for reason in plan.reasons)
    run = TriggeredBackupRun(monitor, plan, Journal(tmp_path / "journal"))

    def is_failure(event: Event) -> bool:
        return isinstance(event, StepChanged) and event.state is StepState.FAILED

    run.triggers.append((is_failure, lambda: run.engine.answer(UserAnswer(UserChoice.STOP))))
    before = len(list_backup_sets(monitor, plan))
    finished = run()
    assert finished.ending is Ending.FAILED
    assert "could not get the status of the etcd operator" in finished.message
    assert len(list_backup_sets(monitor, plan)) == before


BACKUP_SCRIPT = """
import pathlib, sys, time
from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal.writer import Journal
from etcdtui.lab import control
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.states import StepState, UserChoice
lab, state, name, host = sys.argv[1:]
config = clusters.load_config(pathlib.Path(lab) / "clusters.toml").get_cluster(None)
cluster = Cluster(config, pathlib.Path(state))
cluster.start()
def emit(event):
    if isinstance(event, StepChanged) and UserChoice.PROCEED in event.choices:
        engine.answer(UserAnswer(UserChoice.PROCEED))
    if isinstance(event, StepChanged) and event.step == "take" and event.state is StepState.RUNNING:
        control.send_action(pathlib.Path(lab), "freeze", host)
while True:
    try:
        plan = backup_plan.plan_backup(cluster.refresh_view(60), cluster.get_layout, cluster.backup_locations,
                                       procedure_id=name, now=0.0, host=host)
        break
    except Exception as exc:
        print(exc, flush=True)
        time.sleep(0.5)
engine = Engine(plan, cluster, Journal(pathlib.Path(state) / "journal"), emit)
print(engine.run(), flush=True)
"""


def test_backup_killed_during_the_snapshot_resumes_without_rerunning_it(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    first_plan = plan_backup(monitor)
    host, before = (
        first_plan.decision.host,
        len([s for s in list_backup_sets(monitor, first_plan) if s.is_complete]),
    )
    name = f"backup-live-{secrets.token_hex(4)}"
    args = [str(monitor.lab.directory), str(tmp_path), name, host]
    child = subprocess.Popen(
        [sys.executable, "-c", BACKUP_SCRIPT, *args],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        cwd=Path(__file__).parents[3],
    )
    journal = Journal(tmp_path / "journal")
    try:
        poll_until(lambda: _has_started_job(journal) or child.poll() is not None)
        assert child.poll() is None, child.stdout and child.stdout.read()
        assert journal.read_run(name).is_alive
    finally:
        os.kill(child.pid, signal.SIGKILL)
        output, _ = child.communicate()
    assert "Traceback" not in output, output
    interrupted = journal.read_run(name)
    assert (
        interrupted.is_resumable and interrupted.last_step is not None and interrupted.last_step.key == "take"
    )
    plan = rebuild_for_resume(interrupted)
    monitor.lab.run_action("thaw", host)
    monitor.wait_until_healthy()
    resumed_run = TriggeredBackupRun(monitor, plan, journal)
    finished = resumed_run()
    assert finished.ending is Ending.DONE, finished.message
    assert not any(isinstance(e, StepChanged) and UserChoice.PROCEED in e.choices for e in resumed_run.events)
    assert len([s for s in list_backup_sets(monitor, plan) if s.is_complete]) == before + 1
    commands = [e for e in journal.read_run(name).entries if e.kind == "command"]
    assert len(commands) == 1


def _has_started_job(journal: Journal) -> bool:
    return any(e.kind == "started" for e in journal.iter_entries())


STORES = """
[[clusters.lab.stores]]
kind = "nexus"
name = "nginx"
url = "{url}"
ca = "{certificate}/crt"
user_env = "STORE_USER"
password_env = "STORE_PASSWORD"
[[clusters.lab.stores]]
kind = "s3"
name = "bucket"
bucket = "etcd"
prefix = "prod"
endpoint = "{endpoint}"
plain = true
[[clusters.lab.stores]]
kind = "directory"
name = "sealed"
path = "{sealed}"
age_recipients = ["{recipient}"]
"""


@pytest.mark.tier("ci")
def test_backup_copies_are_identical_in_every_kind_of_store(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The copies are on the host, on this machine, in a directory, on nginx, in S3, and encrypted."""
    boto3, pyrage = pytest.importorskip("boto3"), pytest.importorskip("pyrage")
    moto = pytest.importorskip("moto.server")
    if not NGINX:
        pytest.skip("no nginx on this machine: apt-get install nginx-light")
    login = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_DEFAULT_REGION": "us-east-1"}
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    for name, value in {**login, "STORE_USER": LOGIN[0], "STORE_PASSWORD": LOGIN[1]}.items():
        monkeypatch.setenv(name, value)
    identity, certificate = pyrage.x25519.Identity.generate(), make_certificate(tmp_path)
    (sealed := tmp_path / "sealed").mkdir(mode=0o700)
    server = moto.ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    try:
        endpoint = "http://{}:{}".format(*server.get_host_and_port())
        # The buckets belong to the process, in which other tests may have left theirs.
        urllib.request.urlopen(f"{endpoint}/moto-api/reset", data=b"", timeout=WAIT_TIMEOUT).close()
        client = boto3.client("s3", endpoint_url=endpoint)
        client.create_bucket(Bucket="etcd")
        (files := tmp_path / "nginx").mkdir()
        with serve_nginx(files, certificate) as (_, url):
            stores_config = STORES.format(
                url=url,
                certificate=certificate,
                endpoint=endpoint,
                sealed=sealed,
                recipient=identity.to_public(),
            )
            backup_lab = BackupLab(lab, tmp_path, stores_config)
            try:
                run = backup_lab.make_run()
                finished = run()
                stamp = run.stamp
                backup_lab.assert_identical_copies(stamp)
                backup = backup_lab.find_backup(stamp)
            finally:
                backup_lab.cluster.close()
        objects = client.list_objects_v2(Bucket="etcd").get("Contents", [])
        bucket = {
            item["Key"]: client.get_object(Bucket="etcd", Key=item["Key"])["Body"].read() for item in objects
        }
    finally:
        server.stop()
    assert finished.ending is Ending.DONE and not run.failure_messages, (
        finished.message,
        run.failure_messages,
    )
    for location in ("on this machine", "in “outside”", "in “nginx”", "in “bucket”", "in “sealed”"):
        assert location in finished.message
    assert "One member can go down now" in finished.message
    local_digests, directory = (
        compute_digests(backup_lab.get_local_copy_directory(stamp), stamp),
        f"lab/{stamp}-{HOST}",
    )
    at_nginx = files / "data/repository/etcd" / directory
    assert local_digests == {path.name: compute_sha256(path.read_bytes()) for path in at_nginx.iterdir()}
    assert local_digests == {
        name.removeprefix(f"prod/{directory}/"): compute_sha256(data) for name, data in bucket.items()
    }
    decrypted = {
        path.name.removesuffix(".age"): pyrage.decrypt(path.read_bytes(), [identity])
        if path.suffix == ".age"
        else path.read_bytes()
        for path in (sealed / directory).iterdir()
    }
    assert local_digests == {name: compute_sha256(data) for name, data in decrypted.items()}
    assert {path.stat().st_mode & 0o777 for path in sealed.rglob("*.*")} == {0o600}
    assert backup.manifest is not None
    verified = {copy.location.name for copy in backup.copies if copy.is_verified}
    # nginx cannot list its files, so its copy is only known from the manifest.
    assert verified == {HOST, "here", "outside", "bucket", "sealed"}
    assert {copy.location_name for copy in backup.manifest.copies} == {*verified, "nginx"}


def compute_sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
