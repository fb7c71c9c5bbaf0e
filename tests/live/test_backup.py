"""Backups of a real etcd over real SSH, with and without faults."""

from __future__ import annotations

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
from etcdtui.procedures.engine.events import Event, Finished, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.backing import HOST, Ground, digests
from tests.live.labs import Lab
from tests.live.storing import LOGIN, NGINX, make_certificate, nginx_serving
from tests.live.watched import Watched, watched
from tests.waiting import GIVE_UP, until

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=2000) as running:
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path) -> Iterator[Watched]:
    with watched(lab, tmp_path) as watch:
        yield watch
        watch.heal()


class Run:
    """A backup that is confirmed automatically, and runs actions when their triggers match an event."""

    def __init__(self, watch: Watched, procedure: Procedure, journal: Journal) -> None:
        self.engine = Engine(procedure, watch.cluster, journal, self._emit)
        self.events: list[Event] = []
        self.when: list[tuple[Callable[[Event], bool], Callable[[], object]]] = []

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        for happens, act in list(self.when):
            if happens(event):
                self.when.remove((happens, act))
                act()
        if isinstance(event, StepChanged) and UserChoice.PROCEED in event.choices:
            self.engine.answer(UserAnswer(UserChoice.PROCEED, step=event.step))

    def __call__(self) -> Finished:
        return self.engine.run()

    @property
    def awaited(self) -> list[str]:
        return [e.awaiting for e in self.events if isinstance(e, Progress)]


def plan(watch: Watched) -> Procedure:
    view = watch.healthy().view
    name = f"backup-live-{secrets.token_hex(4)}"
    return backup_plan.plan_backup(
        view, watch.cluster.get_layout, watch.cluster.backup_locations, procedure_id=name, now=view.now
    )


def running(event: Event) -> bool:
    return isinstance(event, StepChanged) and event.step == "take" and event.state is StepState.RUNNING


def following(event: Event) -> bool:
    return isinstance(event, Progress) and event.step == "take" and "command on" in event.awaiting


def sets(watch: Watched, procedure: Procedure) -> list[BackupSet]:
    layout = watch.cluster.get_layout(procedure.decision.host)
    names = [path.name for path in Path(procedure.decision.directory).glob("*")]
    files = [name for name in names if not name.endswith(MANIFEST_SUFFIX)]
    assert str(Path(layout.root)) in procedure.decision.directory
    view = watch.cluster.refresh_view(GIVE_UP)
    found = [s for s in view.backups if s.host == procedure.decision.host]
    assert sum(len(s.files) for s in found) == len(files)
    return found


def leftovers(procedure: Procedure) -> list[Path]:
    """List the job records on the host. A lab host's files are on this machine."""
    return list(Path(procedure.decision.layout.resolve(procedure.decision.layout.jobs)).glob("*"))


def test_a_backup(cluster: Watched, tmp_path: Path) -> None:
    journal = Journal(tmp_path / "journal")
    made = plan(cluster)
    assert any("is chosen" in reason for reason in made.reasons)
    before = len(sets(cluster, made))
    take = Run(cluster, made, journal)
    finished = take()
    assert finished.ending is Ending.DONE, finished.message
    assert f"is verified and stored on {made.decision.host}, here and in “outside”" in finished.message
    assert "One member can go down now" in finished.message
    found = sets(cluster, made)
    assert len(found) == before + 1 and found[0].is_complete
    assert all(file.mode == 0o600 for file in found[0].files)
    assert leftovers(made) == []
    assert journal.read_run(made.id).ending is Ending.DONE


@pytest.mark.long
def test_a_dropped_connection(cluster: Watched, tmp_path: Path) -> None:
    made = plan(cluster)
    host = made.decision.host
    before = len(sets(cluster, made))
    take = Run(cluster, made, Journal(tmp_path / "journal"))
    take.when.append((running, lambda: cluster.lab.run_action("freeze", host)))
    take.when.append((following, lambda: cluster.lab.run_action("stop-ssh", host)))

    def dropped(event: Event) -> bool:
        return isinstance(event, Progress) and "the command continues there" in event.awaiting

    def mend() -> None:
        cluster.lab.run_action("thaw", host)
        cluster.lab.run_action("start-ssh", host)

    take.when.append((dropped, mend))
    finished = take()
    assert finished.ending is Ending.DONE, (finished.message, take.awaited[-3:])
    assert len(sets(cluster, made)) == before + 1


@pytest.mark.long
def test_cancelled(cluster: Watched, tmp_path: Path) -> None:
    made = plan(cluster)
    host = made.decision.host
    before = len(sets(cluster, made))
    take = Run(cluster, made, Journal(tmp_path / "journal"))
    take.when.append((running, lambda: cluster.lab.run_action("freeze", host)))
    take.when.append((following, take.engine.cancel))

    def asked(event: Event) -> bool:
        return isinstance(event, StepChanged) and event.choices == (UserChoice.STOP, UserChoice.WAIT)

    take.when.append((asked, lambda: take.engine.answer(UserAnswer(UserChoice.STOP))))
    finished = take()
    cluster.lab.run_action("thaw", host)
    assert finished.ending is Ending.CANCELLED, finished.message
    after = sets(cluster, made)
    if len(after) == before:
        assert "No files were left behind" in finished.message
    else:
        assert not after[0].is_complete
        assert all(file.name in finished.message for file in after[0].files)
    script = ("pgrep", "-f", f"[s]napshot save {made.decision.directory}")
    assert cluster.cluster.runner(host).run(script, timeout=GIVE_UP).status == 1


@pytest.mark.long
def test_a_member_that_went_down_after_the_plan(cluster: Watched, tmp_path: Path) -> None:
    made = plan(cluster)
    before = len(sets(cluster, made))
    cluster.lab.run_action("stop", made.decision.host)
    cluster.until(lambda seen: not seen.member(made.decision.host).is_healthy)
    finished = Run(cluster, made, Journal(tmp_path / "journal"))()
    assert finished.ending is Ending.REFUSED
    assert made.decision.host in finished.message and "is unhealthy" in finished.message
    assert len(sets(cluster, made)) == before


@pytest.mark.long
def test_without_the_api_the_script_refuses_and_it_is_put_into_words(
    cluster: Watched, tmp_path: Path
) -> None:
    cluster.healthy()
    cluster.lab.run_action("api-down")
    seen = cluster.until(lambda seen: seen.view.api.problem is not None)
    layout_of = cluster.cluster.get_layout
    name = f"backup-live-{secrets.token_hex(4)}"
    made = backup_plan.plan_backup(
        seen.view, layout_of, cluster.cluster.backup_locations, procedure_id=name, now=0.0
    )
    assert any("Could not check whether" in reason for reason in made.reasons)
    take = Run(cluster, made, Journal(tmp_path / "journal"))

    def failed(event: Event) -> bool:
        return isinstance(event, StepChanged) and event.state is StepState.FAILED

    take.when.append((failed, lambda: take.engine.answer(UserAnswer(UserChoice.STOP))))
    before = len(sets(cluster, made))
    finished = take()
    assert finished.ending is Ending.FAILED
    assert "could not get the status of the etcd operator" in finished.message
    assert len(sets(cluster, made)) == before


CHILD = """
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


@pytest.mark.long
def test_killed_in_the_middle_and_resumed(cluster: Watched, tmp_path: Path) -> None:
    planned = plan(cluster)
    host, before = planned.decision.host, len([s for s in sets(cluster, planned) if s.is_complete])
    name = f"backup-live-{secrets.token_hex(4)}"
    words = [str(cluster.lab.directory), str(tmp_path), name, host]
    child = subprocess.Popen(
        [sys.executable, "-c", CHILD, *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        cwd=Path(__file__).parents[2],
    )
    journal = Journal(tmp_path / "journal")
    try:
        until(lambda: _begun(journal) or child.poll() is not None)
        assert child.poll() is None, child.stdout and child.stdout.read()
        assert journal.read_run(name).is_alive
    finally:
        os.kill(child.pid, signal.SIGKILL)
        said, _ = child.communicate()
    assert "Traceback" not in said, said
    left = journal.read_run(name)
    assert left.is_resumable and left.last_step is not None and left.last_step.key == "take"
    made = rebuild_for_resume(left)
    cluster.lab.run_action("thaw", host)
    cluster.healthy()
    again = Run(cluster, made, journal)
    finished = again()
    assert finished.ending is Ending.DONE, finished.message
    assert not any(isinstance(e, StepChanged) and UserChoice.PROCEED in e.choices for e in again.events)
    assert len([s for s in sets(cluster, made) if s.is_complete]) == before + 1
    commands = [e for e in journal.read_run(name).entries if e.kind == "command"]
    assert len(commands) == 1


def _begun(journal: Journal) -> bool:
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


@pytest.mark.long
def test_the_same_in_every_place(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The copies are on the host, on this machine, in a directory, on nginx, in S3, and encrypted."""
    boto3, pyrage = pytest.importorskip("boto3"), pytest.importorskip("pyrage")
    moto = pytest.importorskip("moto.server")
    if not NGINX:
        pytest.skip("no nginx on this machine: apt-get install nginx-light")
    login = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_DEFAULT_REGION": "us-east-1"}
    for name, value in {**login, "STORE_USER": LOGIN[0], "STORE_PASSWORD": LOGIN[1]}.items():
        monkeypatch.setenv(name, value)
    identity, certificate = pyrage.x25519.Identity.generate(), make_certificate(tmp_path)
    (sealed := tmp_path / "sealed").mkdir(mode=0o700)
    server = moto.ThreadedMotoServer("127.0.0.1", 0, verbose=False)
    server.start()
    try:
        endpoint = "http://{}:{}".format(*server.get_host_and_port())
        # The buckets belong to the process, in which other tests may have left theirs.
        urllib.request.urlopen(f"{endpoint}/moto-api/reset", data=b"", timeout=GIVE_UP).close()
        client = boto3.client("s3", endpoint_url=endpoint)
        client.create_bucket(Bucket="etcd")
        (files := tmp_path / "nginx").mkdir()
        with nginx_serving(files, certificate) as (_, url):
            told = STORES.format(
                url=url,
                certificate=certificate,
                endpoint=endpoint,
                sealed=sealed,
                recipient=identity.to_public(),
            )
            ground = Ground(lab, tmp_path, told)
            try:
                take = ground.take()
                finished = take()
                stamp = take.stamp
                ground.whole(stamp)
                known = ground.backup(stamp)
            finally:
                ground.cluster.close()
        listed_ = client.list_objects_v2(Bucket="etcd").get("Contents", [])
        bucket = {
            each["Key"]: client.get_object(Bucket="etcd", Key=each["Key"])["Body"].read() for each in listed_
        }
    finally:
        server.stop()
    assert finished.ending is Ending.DONE and not take.failed, (finished.message, take.failed)
    for place in ("here", "in “outside”", "in “nginx”", "in “bucket”", "in “sealed”"):
        assert place in finished.message
    here, folder = digests(ground.kept(stamp), stamp), f"lab/{stamp}-{HOST}"
    at_nginx = files / "data/repository/etcd" / folder
    assert here == {path.name: sha256(path.read_bytes()) for path in at_nginx.iterdir()}
    assert here == {name.removeprefix(f"prod/{folder}/"): sha256(data) for name, data in bucket.items()}
    opened = {
        path.name.removesuffix(".age"): pyrage.decrypt(path.read_bytes(), [identity])
        if path.suffix == ".age"
        else path.read_bytes()
        for path in (sealed / folder).iterdir()
    }
    assert here == {name: sha256(data) for name, data in opened.items()}
    assert {path.stat().st_mode & 0o777 for path in sealed.rglob("*.*")} == {0o600}
    assert known.manifest is not None
    proven = {copy.location.label for copy in known.copies if copy.is_verified}
    # nginx cannot list its files, so its copy is only known from the manifest.
    assert proven == {HOST, "here", "outside", "bucket", "sealed"}
    assert {copy.location_name for copy in known.manifest.copies} == {*proven, "nginx"}


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
