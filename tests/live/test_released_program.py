"""Runs that an earlier release left interrupted are finished, and its backups and journal can be read."""

import io
import json
import os
import subprocess
import sys
import tarfile
import time
from pathlib import Path

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.guiding import GONE, Guided, assert_settled, keys_of, whole
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.support.labs.restore import Typing, keys, on_etcd
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.drill]

RELEASED = ("2787d0b", "52cd7cf4", "37de8766")
ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module", params=RELEASED)
def released(request, tmp_path_factory):
    """The directory of a released program, named after its commit."""
    done = subprocess.run(
        ["git", "archive", request.param, "etcdtui"], cwd=ROOT, capture_output=True, check=False
    )
    if done.returncode:
        pytest.skip(f"git has no commit {request.param} here")
    folder = tmp_path_factory.mktemp(request.param, numbered=False)
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        archive.extractall(folder, filter="data")
    return folder


@pytest.fixture
def state(tmp_path, monkeypatch):
    """The state directory of both programs."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return tmp_path / "state" / "etcdtui"


@pytest.fixture
def cluster(state, tmp_path):
    with Lab(keys=200, pace=0.2) as lab, watched(lab, tmp_path / "watch") as watch:
        yield watch


def begun(released, cluster: Watched, state, *words, until=("", ""), after=0.0):
    """Run a procedure with the released program, and kill it ``after`` seconds in that state of a step."""
    process = subprocess.Popen(
        [
            sys.executable,
            Path(__file__).with_name(f"released_{released.name}.py"),
            cluster.lab.config,
            state,
            *words,
        ],
        stdout=subprocess.PIPE,
        text=True,
        cwd=released,
        env={**os.environ, "PYTHONPATH": str(released)},
    )
    told, end = {}, time.monotonic() + 3 * GIVE_UP
    try:
        for line in process.stdout:
            told = json.loads(line)
            assert time.monotonic() < end, told
            if (told.get("step"), told.get("state")) == until:
                time.sleep(after)
                break
    finally:
        process.kill()
        process.wait()
        process.stdout.close()
    return told


def etcdtui(cluster: Watched, *words):
    """Run a command, which must end with exit code 0; returns its output."""
    where = ("--config", str(cluster.lab.config))
    done = subprocess.run(
        [sys.executable, "-m", "etcdtui", *words, *where],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, (words, done.stdout, done.stderr)
    return done.stdout


def left(cluster: Watched, state):
    """Return the operations, and the plan that resumes the only interrupted run."""
    operations = Operations(cluster.cluster, state)
    (run,) = operations.list_interrupted_runs()
    return operations, operations.resume(run)


def test_a_backup(released, cluster: Watched, state):
    assert begun(released, cluster, state, "backup")["ending"] == "done"
    begun(released, cluster, state, "backup", until=("take", "running"), after=0.2)
    etcdtui(cluster, "resume", "--yes")
    runs = Journal(state / "journal").list_runs("lab")
    assert [(run.ending, run.unreadable_lines) for run in runs] == [(Ending.DONE, 0)] * 2
    backups = json.loads(etcdtui(cluster, "backups", "--json"))["backups"]
    assert len(backups) == 2 and all(backup["proven"] for backup in backups)
    for backup in backups:
        etcdtui(cluster, "verify", backup["stamp"])


def test_a_restore(released, cluster: Watched, state):
    on_etcd(cluster, "put", "/wanted/before", "1")
    assert begun(released, cluster, state, "backup")["ending"] == "done"
    before = keys(cluster)
    on_etcd(cluster, "put", "/wanted/after", "2")
    begun(released, cluster, state, "restore", until=("restore", "running"), after=2.0)
    _, made = left(cluster, state)
    run = Typing(cluster, made, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.stuck)
    entries = Journal(state / "journal").read_run(made.id).entries
    assert [entry.step for entry in entries if entry.kind == "started"].count("restore") == 1
    cluster.healthy()
    assert keys(cluster) == before


def test_restore_that_the_quorum_guard_held_up_is_resumed_and_settles(released, state, tmp_path):
    if released.name != "37de8766":
        pytest.skip("the others plan the same steps")
    with Lab(keys=200, pace=0.2, release="newest") as lab, watched(lab, tmp_path / "watch") as cluster:
        on_etcd(cluster, "put", "/wanted/before", "1")
        assert begun(released, cluster, state, "backup")["ending"] == "done"
        on_etcd(cluster, "put", "/wanted/after", "2")
        last = begun(released, cluster, state, "restore", until=("redeploy etcd", "failed"))
        assert last["state"] == "failed" and len(cluster.look().health.members) == 1
        operations, made = left(cluster, state)
        run = Typing(cluster, made, Journal(state / "journal"))
        finished = run.run()
        assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), (finished.message, run.stuck)
        assert_settled(cluster)
        assert keys(cluster) == {"/wanted/before"} and operations.list_guard_reminders() == ()
        assert "guard off" in etcdtui(cluster, "journal", made.id, "--json")


def test_a_replacement(released, cluster: Watched, state):
    before = keys_of(cluster)
    target = cluster.look().member(GONE).member.id
    cluster.lab.run_action("destroy-node", GONE)
    begun(released, cluster, state, "replace", GONE, until=("remove", "done"))
    operations, made = left(cluster, state)
    guided = Guided(cluster, made, Journal(state / "journal"))
    finished = guided.run()
    assert finished.ending is Ending.DONE, (finished.message, guided.awaited[-3:])
    whole(cluster, operations, target)
    assert before <= keys_of(cluster)


def test_interrupted_repair_is_finished(released, cluster: Watched, state):
    if released.name == RELEASED[0]:
        pytest.skip("it repaired no members")
    cluster.lab.run_action("freeze", GONE)
    begun(released, cluster, state, "repair", GONE, until=("end", "verifying"))
    etcdtui(cluster, "resume", "--yes")
    (run,) = Journal(state / "journal").list_runs("lab")
    assert (run.kind, run.schema, run.ending) == (
        "repair",
        2 if released.name == "37de8766" else 1,
        Ending.DONE,
    )
    assert [entry.step for entry in run.entries if entry.kind == "command"] == ["end"]
    cluster.healthy()


def test_a_restore_that_is_undone(released, cluster: Watched, state):
    assert begun(released, cluster, state, "backup")["ending"] == "done"
    on_etcd(cluster, "put", "/wanted/after", "1")
    begun(released, cluster, state, "restore", until=("safe", "done"))
    operations, interrupted = left(cluster, state)
    made = operations.plan(UndoRequest(interrupted.id, abandon=True))
    run = Typing(cluster, made, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.stuck)
    cluster.healthy()
    assert keys(cluster) == {"/wanted/after"}
    assert operations.find_restore_to_undo() is None
