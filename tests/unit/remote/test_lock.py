"""The lock on a host, with real shells. Only its owner releases it, and others can break it only when it is
stale.
"""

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

from etcdtui.errors import CommandFailed, ConfigError, NotAllowed, UnexpectedOutput
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS, Lock, RunProgress, RunState
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.host.host_clock import RequestTimes
from etcdtui.openshift.host.host_output import parse_full_probe
from etcdtui.openshift.host.host_scripts import build_full_probe_script
from etcdtui.openshift.host.lock_state import format_progress, format_state_mark, parse_lock
from etcdtui.openshift.paths import Layout
from etcdtui.remote import lock
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.lock import LockClaim, LockResult
from etcdtui.remote.lock_guard import GuardedRunner
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import NOW, make_healthy_view, make_host_view
from tests.support.restore.builders import make_view_without_quorum
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT

# The hosts' sh is bash.
SHELLS = ["bash", *(pytest.param(sh, marks=pytest.mark.tier("ci")) for sh in ("dash", "busybox"))]
JANE = LockClaim("replace-2026-11-24-a", "jane@laptop", 'Replace "m3"', "prod")
JOHN = LockClaim("replace-2026-11-24-b", "john@desk", "Replace m2", "prod")


class ShellRunner(LocalRunner):
    """A local runner that uses the given shell as sh."""

    def __init__(self, shell: str) -> None:
        super().__init__("masternode1")
        self._shell_argv = ("busybox", "sh") if shell == "busybox" else (shell,)

    def run(
        self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 1 << 20
    ) -> CommandResult:
        assert argv[0] == "sh"
        return super().run((*self._shell_argv, *argv[1:]), timeout=timeout, stdin=stdin, limit=limit)


@pytest.fixture(params=SHELLS)
def runner(request: pytest.FixtureRequest):
    if not shutil.which(request.param):
        pytest.skip(f"no {request.param} on this machine")
    shell_runner = ShellRunner(request.param)
    yield shell_runner
    shell_runner.close()


@pytest.fixture
def layout(tmp_path: Path) -> Layout:
    return make_layout(str(tmp_path / "var" / "etcdtui"))


def make_layout(directory: str) -> Layout:
    return Layout(jobs=directory, sudo=())


def backdate_lock(directory: str, seconds: float = LOCK_STALE_SECONDS + 60) -> None:
    path = Path(directory) / "lock"
    mtime = time.time() - seconds
    os.utime(path, (mtime, mtime))


def test_second_acquirer_sees_who_holds_the_lock(runner, layout):
    assert lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT).result is LockResult.TAKEN
    answer = lock.acquire_lock(runner, layout, JOHN, WAIT_TIMEOUT)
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
    assert os.listdir(layout.jobs) == ["lock"]  # no temporary files are left
    assert stat.S_IMODE(os.stat(f"{layout.jobs}/lock").st_mode) == 0o600
    assert stat.S_IMODE(os.stat(layout.jobs).st_mode) == 0o700


def test_same_run_reacquires_and_refreshes_its_stale_lock(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    backdate_lock(layout.jobs)
    answer = lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)  # after a kill -9, from another process
    assert answer.result is LockResult.MINE
    assert answer.lock is not None and not answer.lock.is_stale


def test_run_id_that_only_shares_a_prefix_does_not_own_the_lock(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    longer = LockClaim(JANE.run + "1", "jane@laptop", "x", "prod")
    assert lock.acquire_lock(runner, layout, longer, WAIT_TIMEOUT).result is LockResult.HELD


def test_only_the_owner_can_refresh_the_lock(runner, layout):
    assert lock.refresh_lock(runner, layout, JANE.run, WAIT_TIMEOUT).result is LockResult.GONE
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    backdate_lock(layout.jobs)
    assert lock.refresh_lock(runner, layout, JOHN.run, WAIT_TIMEOUT).result is LockResult.HELD
    refreshed = lock.refresh_lock(runner, layout, JANE.run, WAIT_TIMEOUT)
    assert refreshed.result is LockResult.MINE
    assert refreshed.lock is not None and refreshed.lock.seconds_since_refresh < 60


def test_only_the_owner_can_release_the_lock(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    assert lock.release_lock(runner, layout, JOHN.run, WAIT_TIMEOUT).result is LockResult.HELD
    assert lock.release_lock(runner, layout, JANE.run, WAIT_TIMEOUT).result is LockResult.GONE
    assert lock.release_lock(runner, layout, JANE.run, WAIT_TIMEOUT).result is LockResult.GONE
    assert os.listdir(layout.jobs) == []
    assert lock.acquire_lock(runner, layout, JOHN, WAIT_TIMEOUT).result is LockResult.TAKEN


def test_lock_that_is_not_stale_cannot_be_broken(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    backdate_lock(layout.jobs, LOCK_STALE_SECONDS - 60)
    assert (
        lock.break_stale_lock(runner, layout, JOHN, JANE.run, "in my way", WAIT_TIMEOUT).result
        is LockResult.HELD
    )
    assert lock.refresh_lock(runner, layout, JANE.run, WAIT_TIMEOUT).result is LockResult.MINE


def test_stale_lock_is_broken_and_the_reason_is_recorded(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    backdate_lock(layout.jobs)
    answer = lock.break_stale_lock(runner, layout, JOHN, JANE.run, 'Jane\'s laptop "died"', WAIT_TIMEOUT)
    assert answer.result is LockResult.TAKEN
    assert answer.lock is not None and answer.lock.break_reason == 'Jane\'s laptop "died"'
    assert lock.refresh_lock(runner, layout, JANE.run, WAIT_TIMEOUT).result is LockResult.HELD
    assert os.listdir(layout.jobs) == ["lock"]


def test_lock_can_be_taken_over_only_by_naming_the_run_that_holds_it(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    answer = lock.take_over_lock(runner, layout, JOHN, JANE.run, WAIT_TIMEOUT)
    assert answer.result is LockResult.TAKEN
    assert answer.lock is not None and (answer.lock.run, answer.lock.break_reason) == (JOHN.run, "")
    assert lock.take_over_lock(runner, layout, JANE, "another", WAIT_TIMEOUT).result is LockResult.HELD
    assert os.listdir(layout.jobs) == ["lock"]


def test_stale_lock_is_not_broken_if_its_holder_is_not_the_expected_run(runner, layout):
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    backdate_lock(layout.jobs)
    answer = lock.break_stale_lock(runner, layout, JOHN, "replace-of-somebody-else", "why not", WAIT_TIMEOUT)
    assert answer.result is LockResult.HELD
    assert answer.lock is not None and answer.lock.run == JANE.run


def test_breaking_a_lock_that_was_already_released_acquires_it(runner, layout):
    os.makedirs(layout.jobs, mode=0o700)
    assert lock.break_stale_lock(runner, layout, JOHN, JANE.run, "x", WAIT_TIMEOUT).result is LockResult.TAKEN


@parametrize_by_tier("text", ["", "garbage", '{"run": 7}', "\x00\xff"], quick=[0, 3])
def test_unreadable_lock_file_counts_as_held_until_it_is_stale(runner, layout, text):
    os.makedirs(layout.jobs, mode=0o700)
    Path(layout.jobs, "lock").write_bytes(text.encode("latin-1"))
    answer = lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    assert answer.result is LockResult.HELD
    assert answer.lock is not None and answer.lock.run == ""
    assert "unreadable lock" in answer.lock.description
    assert lock.break_stale_lock(runner, layout, JANE, "", "nobody's", WAIT_TIMEOUT).result is LockResult.HELD
    backdate_lock(layout.jobs)
    assert (
        lock.break_stale_lock(runner, layout, JANE, "", "nobody's", WAIT_TIMEOUT).result is LockResult.TAKEN
    )


def test_concurrent_attempts_to_acquire_the_lock_have_a_single_winner(layout):
    runner = LocalRunner("masternode1")
    results: list[LockResult] = []

    def acquire(number: int) -> None:
        claim = LockClaim(f"run-{number}", "jane@laptop", "x", "prod")
        results.append(lock.acquire_lock(runner, layout, claim, WAIT_TIMEOUT).result)

    threads = [threading.Thread(target=acquire, args=(n,)) for n in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    runner.close()
    assert sorted(results) == [LockResult.HELD] * 7 + [LockResult.TAKEN]


def test_concurrent_attempts_to_break_a_stale_lock_have_a_single_winner(layout):
    runner = LocalRunner("masternode1")
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT)
    backdate_lock(layout.jobs)

    def break_lock(number: int) -> None:
        claim = LockClaim(f"run-{number}", "john@desk", "x", "prod")
        lock.break_stale_lock(runner, layout, claim, JANE.run, "x", WAIT_TIMEOUT)

    threads = [threading.Thread(target=break_lock, args=(n,)) for n in range(6)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    results = [lock.refresh_lock(runner, layout, f"run-{n}", WAIT_TIMEOUT).result for n in range(6)]
    runner.close()
    assert sorted(results) == [LockResult.HELD] * 5 + [LockResult.MINE]


def test_world_writable_or_symlinked_lock_directory_is_refused(runner, tmp_path):
    open_to_all = tmp_path / "open"
    open_to_all.mkdir()
    open_to_all.chmod(0o777)
    with pytest.raises(CommandFailed, match=r"masternode1 cannot be locked: .*others may write into it"):
        lock.acquire_lock(runner, make_layout(str(open_to_all)), JANE, WAIT_TIMEOUT)
    link = tmp_path / "link"
    link.symlink_to(tmp_path)
    with pytest.raises(CommandFailed, match="symbolic link"):
        lock.acquire_lock(runner, make_layout(f"{link}/"), JANE, WAIT_TIMEOUT)


def test_shell_code_in_the_owner_or_title_is_not_executed(runner, layout, tmp_path):
    marker = tmp_path / "ran"
    evil = LockClaim(JANE.run, f"$(touch {marker})", f"`touch {marker}`'; touch {marker} #%s%n", "prod")
    answer = lock.acquire_lock(runner, layout, evil, WAIT_TIMEOUT)
    assert answer.lock is not None and answer.lock.title == evil.title
    assert not marker.exists()
    assert json.loads(Path(layout.jobs, "lock").read_text())["run"] == JANE.run


@pytest.mark.parametrize("run", ["", "a b", "../x", '"', "*", "a" * 200])
def test_invalid_run_id_is_refused(run):
    with pytest.raises(ConfigError, match="not a valid run name"):
        LockClaim(run, "jane", "x", "prod")


def test_unexpected_host_output_raises_an_error(layout):
    class BannerOnlyRunner(LocalRunner):
        def run(
            self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"", limit: int = 0
        ) -> CommandResult:
            return CommandResult(tuple(argv), 0, b"Welcome to masternode1!\n", b"")

    with pytest.raises(UnexpectedOutput, match="masternode1 returned an unreadable lock status"):
        lock.acquire_lock(BannerOnlyRunner("masternode1"), layout, JANE, WAIT_TIMEOUT)


@pytest.mark.parametrize("line", ["", "x", "1 ", " "])
def test_empty_or_malformed_lock_line_is_parsed_as_no_lock(line):
    assert parse_lock(line) is None


def test_lock_fields_are_sanitised_when_parsed():
    content = json.dumps(
        {"run": "a", "since": 90, "who": "\x1b[31mjane", "procedure": ["x"], "cluster": None}
    )
    parsed = parse_lock(f"100 95 {content}")
    assert parsed is not None and "\x1b" not in parsed.owner
    assert (parsed.age, parsed.seconds_since_refresh, parsed.title) == (10.0, 5.0, "")


class TestLockVisibility:
    """How a lock appears in host probes and findings."""

    def probe_lock(self, runner: ShellRunner, root: Path) -> Lock | None:
        layout = Layout(root=str(root), sudo=())
        result = runner.run(build_full_probe_script(layout), timeout=WAIT_TIMEOUT)
        return parse_full_probe(result.stdout, RequestTimes(time.time(), time.time()), "masternode1").lock

    def test_host_probe_reports_the_lock(self, runner, tmp_path):
        assert self.probe_lock(runner, tmp_path) is None
        lock.acquire_lock(runner, make_layout(f"{tmp_path}/var/tmp/etcdtui"), JANE, WAIT_TIMEOUT)
        probed = self.probe_lock(runner, tmp_path)
        assert probed is not None and (probed.run, probed.owner) == (JANE.run, "jane@laptop")

    @pytest.mark.parametrize("kind", ["link", "pipe", "directory"])
    def test_lock_path_that_is_not_a_regular_file_is_not_read(self, runner, tmp_path, kind):
        secret = tmp_path / "shadow"
        secret.write_text('{"run": "a", "since": 1, "who": "root:hash"}')
        lock_path = tmp_path / "var/tmp/etcdtui/lock"
        lock_path.parent.mkdir(parents=True)
        make = {
            "link": lambda: lock_path.symlink_to(secret),
            "pipe": lambda: os.mkfifo(lock_path),
            "directory": lock_path.mkdir,
        }
        make[kind]()
        assert self.probe_lock(runner, tmp_path) is None

    def make_view(self, *locks: Lock | None) -> ClusterView:
        hosts = []
        for number, host_lock in enumerate(locks, 1):
            host_view = make_host_view(number)
            assert host_view.facts.value is not None
            hosts.append(
                replace(host_view, facts=Reading(replace(host_view.facts.value, lock=host_lock), NOW - 3))
            )
        return replace(make_healthy_view(), hosts=tuple(hosts))

    def collect_lock_findings(self, *locks: Lock | None) -> list[Finding]:
        view = self.make_view(*locks)
        return [f for f in collect_findings(view, assess_cluster_health(view)) if f.key.startswith("lock-")]

    def test_finding_names_the_procedure_its_owner_and_the_locked_hosts(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 840.0, 55.0)
        (finding,) = self.collect_lock_findings(
            replace(held, seconds_since_refresh=58.0), replace(held, seconds_since_refresh=2.0), None
        )
        assert finding.severity is Severity.ADVICE
        assert finding.summary == "Running: “Replace m3” by jane@laptop, for 14 minutes."
        assert "Held on: masternode1 and masternode2." in finding.evidence_text

    def test_lock_on_an_unreachable_host_is_reported_as_last_seen(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 13.0, 2.0)
        view = self.make_view(None, held)
        failed_link = Reading(
            0.001, NOW - 180, SourceFailure(Fault.REFUSED, "Nothing is listening there."), NOW - 170
        )
        first, second, *_ = view.hosts
        facts = Reading(second.facts.value, NOW - 180)
        view = replace(view, hosts=(first, replace(second, link=failed_link, facts=facts)))
        (finding,) = [
            f for f in collect_findings(view, assess_cluster_health(view)) if f.key.startswith("lock-")
        ]
        assert finding.severity is Severity.ADVICE
        assert finding.summary == "masternode2 had a lock when it was last reached, 3 minutes ago."
        assert "jane@laptop" in finding.evidence_text and "may be gone" in finding.next_step

    def test_stale_lock_gives_a_warning(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 4000.0, 3700.0)
        (finding,) = self.collect_lock_findings(held)
        assert finding.severity is Severity.WARNING
        assert finding.summary.startswith("Interrupted: ") and "1 hour and 1 minute ago" in finding.summary
        assert "will offer to break the lock" in finding.next_step

    def test_lock_not_refreshed_recently_shows_when_it_was_last_active(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 840.0, 177.0)
        (finding,) = self.collect_lock_findings(held)
        assert finding.severity is Severity.ADVICE
        assert "last active 3 minutes ago" in finding.evidence_text, (
            "the 3 seconds since the last probe are added"
        )
        assert "after 5 minutes of inactivity" in finding.next_step

    def test_lock_of_an_abandoned_run_is_reported_as_interrupted(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 840.0, 12.0, end_reason="it was abandoned")
        (finding,) = self.collect_lock_findings(held)
        assert finding.severity is Severity.WARNING
        assert finding.summary == "Interrupted: “Replace m3” by jane@laptop, 15 seconds ago."
        assert "it was abandoned" in finding.evidence_text
        assert ":resume" not in finding.next_step
        for key in (WriteKey.RESUME, WriteKey.UNDO_RESTORE):
            (finding,) = self.collect_lock_findings(replace(held, recovery_key=key))
            assert key.key in finding.next_step

    def test_lost_quorum_first_advises_resuming_an_interrupted_run(self):
        held = Lock(
            "r-1", "jane", "Restore", "prod", 9.0, 9.0, end_reason="gone", recovery_key=WriteKey.RESUME
        )
        view = replace(self.make_view(held), endpoints=make_view_without_quorum().endpoints)
        first, *_ = collect_findings(view, assess_cluster_health(view))
        assert first.key == "quorum" and WriteKey.RESUME.key in first.next_step

    def test_lock_is_not_stale_while_any_host_has_a_fresh_copy(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 4000.0, 3700.0)
        (finding,) = self.collect_lock_findings(held, replace(held, seconds_since_refresh=3.0))
        assert finding.severity is Severity.ADVICE

    def test_two_different_locks_give_two_findings(self):
        held = Lock("r-1", "jane@laptop", "Replace m3", "prod", 40.0, 3.0)
        other = replace(held, run="", seconds_since_refresh=400.0)
        assert len(self.collect_lock_findings(held, other)) == 2


def test_shared_file_is_private_moves_with_the_lock_and_goes_with_it(runner, layout: Layout) -> None:
    directory, record, progress = Path(layout.jobs), bytes(range(256)), RunProgress("Stop “m1”", ("m2",), 5)
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT, format_progress(JANE.run, progress) + record)
    reply = lock.read_lock(runner, layout, JANE.run, WAIT_TIMEOUT)
    assert reply.lock and (reply.lock.progress, reply.record) == (progress, record)
    assert stat.S_IMODE((directory / "lock.run").stat().st_mode) == 0o600

    def inherit() -> LockResult:
        return lock.inherit_lock(runner, layout, JOHN, JANE.run, WAIT_TIMEOUT, b"{}\nnew").result

    assert inherit() is LockResult.HELD
    os.utime(directory / "lock", (1, 1))
    assert inherit() is LockResult.TAKEN
    assert lock.refresh_lock(runner, layout, JANE.run, WAIT_TIMEOUT, b"{}\nold").result is LockResult.LOST
    assert lock.read_lock(runner, layout, JOHN.run, WAIT_TIMEOUT).record == b"new"
    lock.release_lock(runner, layout, JOHN.run, WAIT_TIMEOUT)
    assert lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT).result is LockResult.LOST
    assert inherit() is LockResult.GONE
    assert os.listdir(directory) == [f"lock.lost.{JANE.run}"]


def test_takeover_that_loses_its_connection_changes_nothing(runner, layout: Layout, monkeypatch) -> None:
    lock.acquire_lock(runner, layout, JANE, WAIT_TIMEOUT, b"{}\nold")
    os.utime(Path(layout.jobs) / "lock", (1, 1))
    run = runner.run
    monkeypatch.setattr(runner, "run", lambda argv, stdin, **options: run(argv, stdin=stdin[:2], **options))
    with pytest.raises(CommandFailed):
        lock.inherit_lock(runner, layout, JOHN, JANE.run, WAIT_TIMEOUT, b"{}\nnew")
    assert lock.read_lock(runner, layout, JANE.run, WAIT_TIMEOUT).record == b"old"
    assert sorted(os.listdir(layout.jobs)) == ["lock", "lock.run"]


REPAIR = LockClaim("repair-1", "john@desk", "Repair m2", "prod")
ASKING = RunProgress("Remove m3", state=RunState.ASKING, state_since=7, changed_nodes=("m3",))


def publish(runner, layout, claim, progress=ASKING):
    return lock.acquire_lock(runner, layout, claim, WAIT_TIMEOUT, format_progress(claim.run, progress))


def test_borrowed_lock_shows_both_runs_and_returns_with_the_newest_progress(runner, layout):
    publish(runner, layout, JANE)
    assert lock.borrow_lock(runner, layout, REPAIR, JANE.run, WAIT_TIMEOUT).lock.paused.progress == ASKING
    assert publish(runner, layout, REPAIR, replace(ASKING, step="Delete")).result is LockResult.MINE
    changing = replace(ASKING, state=RunState.CHANGING)
    reply = publish(runner, layout, JANE, changing)
    assert (reply.result, reply.lock.progress.step) == (LockResult.HELD, "Delete")
    returned = lock.release_lock(runner, layout, REPAIR.run, WAIT_TIMEOUT).lock
    assert (returned.run, returned.progress, returned.paused) == (JANE.run, changing, None)
    assert sorted(os.listdir(layout.jobs)) == ["lock", "lock.run"]


def test_run_that_ends_during_a_repair_does_not_get_its_lock_back(runner, layout):
    publish(runner, layout, JANE)
    lock.borrow_lock(runner, layout, REPAIR, JANE.run, WAIT_TIMEOUT)
    assert lock.release_lock(runner, layout, JANE.run, WAIT_TIMEOUT).lock.run == REPAIR.run
    lock.release_lock(runner, layout, REPAIR.run, WAIT_TIMEOUT)
    assert not os.listdir(layout.jobs)


def test_paused_run_is_forgotten_when_the_lock_of_its_repair_is_replaced(runner, layout):
    publish(runner, layout, JANE)
    lock.borrow_lock(runner, layout, REPAIR, JANE.run, WAIT_TIMEOUT)
    assert lock.take_over_lock(runner, layout, JOHN, REPAIR.run, WAIT_TIMEOUT).lock.paused is None
    assert lock.release_lock(runner, layout, JOHN.run, WAIT_TIMEOUT).result is LockResult.GONE


@pytest.mark.parametrize(("since", "result"), [(7, LockResult.TAKEN), (70, LockResult.HELD)])
def test_fresh_lock_is_inherited_only_at_the_same_question(runner, layout, since, result):
    publish(runner, layout, JANE, replace(ASKING, state_since=since))
    mark = format_state_mark(ASKING)
    assert lock.inherit_lock(runner, layout, JOHN, JANE.run, WAIT_TIMEOUT, b"", mark).result is result


def test_guarded_command_runs_only_while_its_run_has_the_lock(runner, layout):
    def run_guarded(claim, *, is_locked=True):
        guarded = GuardedRunner(runner, layout, claim.run, is_locked, lambda: None)
        try:
            return guarded.run(("cat",), timeout=WAIT_TIMEOUT, stdin=b"input").stdout
        except NotAllowed:
            return None

    assert (run_guarded(JANE), run_guarded(JANE, is_locked=False)) == (None, b"input")
    publish(runner, layout, JANE)
    assert (run_guarded(JANE), run_guarded(JOHN)) == (b"input", None)
    lock.inherit_lock(runner, layout, JOHN, JANE.run, WAIT_TIMEOUT, b"", format_state_mark(ASKING))
    lock.release_lock(runner, layout, JOHN.run, WAIT_TIMEOUT)
    assert run_guarded(JANE, is_locked=False) is None


@pytest.mark.parametrize(
    "damage", [{"state": "newer"}, {"changed": "m3"}, {"state_seconds": 1e999}, {"state_since": None}]
)
def test_unreadable_state_is_unknown_and_keeps_the_other_progress(damage):
    progress = json.dumps(json.loads(format_progress("r", ASKING)) | damage)
    assert parse_lock(f'9 9 {{"run": "r", "since": 1}} {progress}').progress == RunProgress("Remove m3")
