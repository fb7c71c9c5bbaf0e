"""The lock on a host, with real shells. Only its owner releases it, and others can break it only when it is
stale.
"""

from __future__ import annotations

import json
import os
import shutil
import stat
import threading
import time
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import CommandFailed, ConfigError, UnexpectedOutput
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS, Lock
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import parse_full_probe
from etcdtui.openshift.host.host_scripts import build_full_probe_script
from etcdtui.openshift.host.lock_state import parse_lock
from etcdtui.openshift.paths import Layout
from etcdtui.remote import lock
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim, LockResult
from etcdtui.remote.runner import CommandResult
from tests.views import NOW, healthy, host

SHELLS = [name for name in ("dash", "bash", "busybox") if shutil.which(name)]
JANE = LockClaim("replace-2026-11-24-a", "jane@laptop", 'Replace "m3"', "prod")
JOHN = LockClaim("replace-2026-11-24-b", "john@desk", "Replace m2", "prod")
TIME = 10.0


class Shell(LocalRunner):
    """A local runner that uses the given shell as sh."""

    def __init__(self, shell: str) -> None:
        super().__init__("masternode1")
        self._words = ("busybox", "sh") if shell == "busybox" else (shell,)

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 1 << 20
    ) -> CommandResult:
        assert argv[0] == "sh"
        return super().run((*self._words, *argv[1:]), timeout=timeout, stdin=stdin, limit=limit)


@pytest.fixture(params=SHELLS)
def runner(request: pytest.FixtureRequest):
    made = Shell(request.param)
    yield made
    made.close()


@pytest.fixture
def folder(tmp_path: Path) -> str:
    return str(tmp_path / "var" / "etcdtui")


def lay_out(folder: str) -> Layout:
    return Layout(jobs=folder, sudo=())


def grow_old(folder: str, seconds: float = LOCK_STALE_SECONDS + 60) -> None:
    path = Path(folder) / "lock"
    then = time.time() - seconds
    os.utime(path, (then, then))


def test_one_takes_it_and_another_is_told_by_whom(runner: Shell, folder: str) -> None:
    assert lock.acquire_lock(runner, lay_out(folder), JANE, TIME).result is LockResult.TAKEN
    answer = lock.acquire_lock(runner, lay_out(folder), JOHN, TIME)
    assert answer.result is LockResult.HELD
    held = answer.lock
    assert held is not None
    assert (held.run, held.owner, held.title, held.cluster) == (
        JANE.run,
        "jane@laptop",
        'Replace "m3"',
        "prod",
    )
    assert held.age < 60 and held.seconds_since_refresh < 60 and not held.is_stale
    assert os.listdir(folder) == ["lock"]  # no temporary files are left
    assert stat.S_IMODE(os.stat(f"{folder}/lock").st_mode) == 0o600
    assert stat.S_IMODE(os.stat(folder).st_mode) == 0o700


def test_its_own_run_knows_it_again(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    grow_old(folder)
    answer = lock.acquire_lock(runner, lay_out(folder), JANE, TIME)  # after a kill -9, from another process
    assert answer.result is LockResult.MINE
    assert answer.lock is not None and not answer.lock.is_stale


def test_a_run_whose_name_begins_alike_is_another(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    longer = LockClaim(JANE.run + "1", "jane@laptop", "x", "prod")
    assert lock.acquire_lock(runner, lay_out(folder), longer, TIME).result is LockResult.HELD


def test_signs_of_life(runner: Shell, folder: str) -> None:
    assert lock.refresh_lock(runner, lay_out(folder), JANE.run, TIME).result is LockResult.GONE
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    grow_old(folder)
    assert lock.refresh_lock(runner, lay_out(folder), JOHN.run, TIME).result is LockResult.HELD
    seen = lock.refresh_lock(runner, lay_out(folder), JANE.run, TIME)
    assert seen.result is LockResult.MINE
    assert seen.lock is not None and seen.lock.seconds_since_refresh < 60


def test_only_its_owner_lifts_it(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    assert lock.release_lock(runner, lay_out(folder), JOHN.run, TIME).result is LockResult.HELD
    assert lock.release_lock(runner, lay_out(folder), JANE.run, TIME).result is LockResult.GONE
    assert lock.release_lock(runner, lay_out(folder), JANE.run, TIME).result is LockResult.GONE
    assert os.listdir(folder) == []
    assert lock.acquire_lock(runner, lay_out(folder), JOHN, TIME).result is LockResult.TAKEN


def test_a_live_lock_is_not_broken(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    grow_old(folder, LOCK_STALE_SECONDS - 60)
    assert (
        lock.break_stale_lock(runner, lay_out(folder), JOHN, JANE.run, "in my way", TIME).result
        is LockResult.HELD
    )
    assert lock.refresh_lock(runner, lay_out(folder), JANE.run, TIME).result is LockResult.MINE


def test_a_stale_one_is_broken_with_a_reason(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    grow_old(folder)
    answer = lock.break_stale_lock(runner, lay_out(folder), JOHN, JANE.run, 'Jane\'s laptop "died"', TIME)
    assert answer.result is LockResult.TAKEN
    assert answer.lock is not None and answer.lock.break_reason == 'Jane\'s laptop "died"'
    assert lock.refresh_lock(runner, lay_out(folder), JANE.run, TIME).result is LockResult.HELD
    assert os.listdir(folder) == ["lock"]


def test_the_lock_of_an_ended_run_passes_on(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    answer = lock.take_over_lock(runner, lay_out(folder), JOHN, JANE.run, TIME)
    assert answer.result is LockResult.TAKEN
    assert answer.lock is not None and (answer.lock.run, answer.lock.break_reason) == (JOHN.run, "")
    assert lock.take_over_lock(runner, lay_out(folder), JANE, "another", TIME).result is LockResult.HELD
    assert os.listdir(folder) == ["lock"]


def test_not_another_stale_one_than_was_looked_at(runner: Shell, folder: str) -> None:
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    grow_old(folder)
    answer = lock.break_stale_lock(runner, lay_out(folder), JOHN, "replace-of-somebody-else", "why not", TIME)
    assert answer.result is LockResult.HELD
    assert answer.lock is not None and answer.lock.run == JANE.run


def test_one_that_was_lifted_meanwhile_is_just_taken(runner: Shell, folder: str) -> None:
    os.makedirs(folder, mode=0o700)
    assert (
        lock.break_stale_lock(runner, lay_out(folder), JOHN, JANE.run, "x", TIME).result is LockResult.TAKEN
    )


@pytest.mark.parametrize("text", ["", "garbage", '{"run": 7}', "\x00\xff"])
def test_a_lock_that_cannot_be_read_is_one(runner: Shell, folder: str, text: str) -> None:
    os.makedirs(folder, mode=0o700)
    Path(folder, "lock").write_bytes(text.encode("latin-1"))
    answer = lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    assert answer.result is LockResult.HELD
    assert answer.lock is not None and answer.lock.run == ""
    assert "unreadable lock" in answer.lock.description
    assert (
        lock.break_stale_lock(runner, lay_out(folder), JANE, "", "nobody's", TIME).result is LockResult.HELD
    )
    grow_old(folder)
    assert (
        lock.break_stale_lock(runner, lay_out(folder), JANE, "", "nobody's", TIME).result is LockResult.TAKEN
    )


def test_of_many_at_once_one_gets_it(folder: str) -> None:
    runner = LocalRunner("masternode1")
    words: list[LockResult] = []

    def work(number: int) -> None:
        claim = LockClaim(f"run-{number}", "jane@laptop", "x", "prod")
        words.append(lock.acquire_lock(runner, lay_out(folder), claim, TIME).result)

    threads = [threading.Thread(target=work, args=(n,)) for n in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    runner.close()
    assert sorted(words) == [LockResult.HELD] * 7 + [LockResult.TAKEN]


def test_of_many_who_break_one_gets_it(folder: str) -> None:
    runner = LocalRunner("masternode1")
    lock.acquire_lock(runner, lay_out(folder), JANE, TIME)
    grow_old(folder)

    def work(number: int) -> None:
        claim = LockClaim(f"run-{number}", "john@desk", "x", "prod")
        lock.break_stale_lock(runner, lay_out(folder), claim, JANE.run, "x", TIME)

    threads = [threading.Thread(target=work, args=(n,)) for n in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    words = [lock.refresh_lock(runner, lay_out(folder), f"run-{n}", TIME).result for n in range(6)]
    runner.close()
    assert sorted(words) == [LockResult.HELD] * 5 + [LockResult.MINE]


def test_a_folder_of_others_is_not_trusted(runner: Shell, tmp_path: Path) -> None:
    open_to_all = tmp_path / "open"
    open_to_all.mkdir()
    open_to_all.chmod(0o777)
    with pytest.raises(CommandFailed, match=r"masternode1 cannot be locked: .*others may write into it"):
        lock.acquire_lock(runner, lay_out(str(open_to_all)), JANE, TIME)
    link = tmp_path / "link"
    link.symlink_to(tmp_path)
    with pytest.raises(CommandFailed, match="symbolic link"):
        lock.acquire_lock(runner, lay_out(f"{link}/"), JANE, TIME)


def test_nothing_of_a_title_is_run(runner: Shell, folder: str, tmp_path: Path) -> None:
    mark = tmp_path / "ran"
    evil = LockClaim(JANE.run, f"$(touch {mark})", f"`touch {mark}`'; touch {mark} #%s%n", "prod")
    answer = lock.acquire_lock(runner, lay_out(folder), evil, TIME)
    assert answer.lock is not None and answer.lock.title == evil.title
    assert not mark.exists()
    assert json.loads(Path(folder, "lock").read_text())["run"] == JANE.run


@pytest.mark.parametrize("run", ["", "a b", "../x", '"', "*", "a" * 200])
def test_names_that_are_none(run: str) -> None:
    with pytest.raises(ConfigError, match="not a valid run name"):
        LockClaim(run, "jane", "x", "prod")


def test_a_host_that_says_something_else(folder: str) -> None:
    class Other(LocalRunner):
        def run(
            self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 0
        ) -> CommandResult:
            return CommandResult(tuple(argv), 0, b"Welcome to masternode1!\n", b"")

    with pytest.raises(UnexpectedOutput, match="masternode1 returned an unreadable lock status"):
        lock.acquire_lock(Other("masternode1"), lay_out(folder), JANE, TIME)


@pytest.mark.parametrize("stamped", ["", "x", "1 ", " "])
def test_no_lock(stamped: str) -> None:
    assert parse_lock(stamped) is None


def test_foreign_words_are_cleaned() -> None:
    told = json.dumps({"run": "a", "since": 90, "who": "\x1b[31mjane", "procedure": ["x"], "cluster": None})
    found = parse_lock(f"100 95 {told}")
    assert found is not None and "\x1b" not in found.owner
    assert (found.age, found.seconds_since_refresh, found.title) == (10.0, 5.0, "")


class TestSeen:
    """How a lock appears in host probes and findings."""

    def look(self, runner: Shell, root: Path) -> Lock | None:
        layout = Layout(root=str(root), sudo=())
        done = runner.run(build_full_probe_script(layout), timeout=TIME)
        return parse_full_probe(done.stdout, RequestTimes(time.time(), time.time()), "masternode1").lock

    def test_it_is_seen(self, runner: Shell, tmp_path: Path) -> None:
        assert self.look(runner, tmp_path) is None
        lock.acquire_lock(runner, lay_out(f"{tmp_path}/var/tmp/etcdtui"), JANE, TIME)
        found = self.look(runner, tmp_path)
        assert found is not None and (found.run, found.owner) == (JANE.run, "jane@laptop")

    @pytest.mark.parametrize("kind", ["link", "pipe", "directory"])
    def test_what_is_no_file_is_not_opened(self, runner: Shell, tmp_path: Path, kind: str) -> None:
        secret = tmp_path / "shadow"
        secret.write_text('{"run": "a", "since": 1, "who": "root:hash"}')
        place = tmp_path / "var/tmp/etcdtui/lock"
        place.parent.mkdir(parents=True)
        make = {
            "link": lambda: place.symlink_to(secret),
            "pipe": lambda: os.mkfifo(place),
            "directory": place.mkdir,
        }
        make[kind]()
        assert self.look(runner, tmp_path) is None

    def view(self, *locks: Lock | None) -> ClusterView:
        hosts = []
        for number, one in enumerate(locks, 1):
            seen = host(number)
            assert seen.facts.value is not None
            hosts.append(replace(seen, facts=Reading(replace(seen.facts.value, lock=one), NOW - 3)))
        return replace(healthy(), hosts=tuple(hosts))

    def findings(self, *locks: Lock | None) -> list[Finding]:
        view = self.view(*locks)
        return [f for f in collect_findings(view, assess_cluster_health(view)) if f.key.startswith("lock-")]

    def test_a_finding_says_who_does_what(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 840.0, 55.0)
        (finding,) = self.findings(
            replace(held, seconds_since_refresh=58.0), replace(held, seconds_since_refresh=2.0), None
        )
        assert finding.severity is Severity.ADVICE
        assert finding.summary == "Running: “Replace m3” by jane@laptop, for 14 min."
        assert "The lock is on masternode1 and masternode2." in finding.evidence

    def test_where_the_host_does_not_answer_nobody_is_said_to_be_at_work_now(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 13.0, 2.0)
        view = self.view(None, held)
        off = Reading(0.001, NOW - 180, Problem(Fault.REFUSED, "Nothing is listening there."), NOW - 170)
        first, second, *_ = view.hosts
        facts = Reading(second.facts.value, NOW - 180)
        view = replace(view, hosts=(first, replace(second, link=off, facts=facts)))
        (finding,) = [
            f for f in collect_findings(view, assess_cluster_health(view)) if f.key.startswith("lock-")
        ]
        assert finding.severity is Severity.ADVICE
        assert finding.summary == "masternode2 had a lock when it was last reached, 3 min ago."
        assert "jane@laptop" in finding.evidence and "may be gone" in finding.next_step

    def test_a_stale_one_is_a_warning(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 4000.0, 3700.0)
        (finding,) = self.findings(held)
        assert finding.severity is Severity.WARNING
        assert finding.summary.startswith("Interrupted: ") and "1 h 1 m ago" in finding.summary
        assert "will offer to break the lock" in finding.next_step

    def test_one_that_is_quiet_is_not_said_to_be_at_work_now(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 840.0, 177.0)
        (finding,) = self.findings(held)
        assert finding.severity is Severity.ADVICE
        assert "last active 3 min ago" in finding.evidence, "the 3 s since the last probe are added"
        assert "after 5 min of inactivity" in finding.next_step

    def test_of_one_that_is_over_it_is_said_that_nobody_works_there(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 840.0, 12.0, end_reason="it was abandoned")
        (finding,) = self.findings(held)
        assert finding.severity is Severity.WARNING
        assert finding.summary == "Interrupted: “Replace m3” by jane@laptop, 15 s ago."
        assert "it was abandoned" in finding.evidence
        assert ":resume" not in finding.next_step
        for key in (WriteKey.RESUME, WriteKey.UNDO_RESTORE):
            (finding,) = self.findings(replace(held, recovery_key=key))
            assert key.key in finding.next_step

    def test_one_host_that_still_hears_of_it_is_enough(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 4000.0, 3700.0)
        (finding,) = self.findings(held, replace(held, seconds_since_refresh=3.0))
        assert finding.severity is Severity.ADVICE

    def test_two_at_once_are_two_findings(self) -> None:
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 40.0, 3.0)
        other = replace(held, run="", seconds_since_refresh=400.0)
        assert len(self.findings(held, other)) == 2
