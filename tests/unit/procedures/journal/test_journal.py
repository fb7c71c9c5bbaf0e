"""Writing and reading the journal."""

import errno
import json
import os
import socket
import stat
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.config.operator_process import OperatorProcess, get_current_process, read_process_start_time
from etcdtui.errors import NotAllowed
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal, JournalError
from etcdtui.procedures.reports.run_text import format_journal, format_run_details
from etcdtui.procedures.states import Ending, StepState
from tests.support.clusters.views import NOW
from tests.support.procedures.fakes import (
    FakeContext,
    make_check_step,
    make_command_step,
    make_procedure,
    run_procedure,
)
from tests.support.waiting import WAIT_TIMEOUT


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "state" / "journal")


PLAN = make_procedure(make_check_step(), make_command_step(argv=("a", "b c")))


def write_started_run(journal: Journal, plan: Procedure = PLAN) -> None:
    record, _ = journal.open_run(plan, NOW)
    record.write(NOW + 1, "state", "short", state="running", sentence="It runs.")
    record.close()


def test_only_the_first_of_several_concurrent_backups_is_recorded(journal):
    def start_backup(number):
        barrier.wait(WAIT_TIMEOUT)
        with suppress(NotAllowed):
            return journal.open_run(replace(PLAN, kind="backup", id=f"backup-{number}"), NOW)[0]

    barrier = threading.Barrier(8)
    with ThreadPoolExecutor(8) as pool:
        (record,) = filter(None, pool.map(start_backup, range(8)))
    assert len(journal.list_runs()) == 1
    write_started_run(journal, replace(PLAN, kind="backup", id="elsewhere", cluster="another"))
    record.close()
    write_started_run(journal, replace(PLAN, kind="backup", id="later"))
    assert len(journal.list_runs()) == 3


class TestWriting:
    def test_journal_is_readable_only_by_its_owner(self, journal):
        write_started_run(journal)
        path = journal.directory / "test-1.jsonl"
        assert stat.S_IMODE(path.stat().st_mode) == 0o600
        assert stat.S_IMODE(journal.directory.stat().st_mode) == 0o700

    def test_each_line_is_synced_before_write_returns(self, journal, monkeypatch):
        synced: list[int] = []
        sync = os.fsync

        def fsync(fd: int) -> None:
            synced.append(fd)
            sync(fd)

        monkeypatch.setattr(os, "fsync", fsync)
        record, _ = journal.open_run(PLAN, NOW)
        before = len(synced)
        record.write(NOW, "state", "check", state="done")
        assert len(synced) == before + 1
        record.close()

    def test_run_is_refused_when_the_disk_is_full(self, journal, monkeypatch):
        def full(fd: int, data: bytes) -> int:
            raise OSError(errno.ENOSPC, "No space left on device")

        monkeypatch.setattr(os, "write", full)
        context = FakeContext()
        finished, _user = run_procedure(PLAN, journal, context=context)
        assert finished.ending is Ending.REFUSED
        assert "disk is full" in finished.message and "Nothing runs" in finished.message
        assert context.runners["masternode2"].commands == []

    def test_run_stops_before_the_next_command_when_the_disk_fills_up(self, journal, monkeypatch):
        write, free_bytes = os.write, [600]

        def filling(fd: int, data: bytes) -> int:
            taken = min(len(data), free_bytes[0])
            if not taken:
                raise OSError(errno.ENOSPC, "No space left on device")
            free_bytes[0] -= taken
            return write(fd, data[:taken])

        monkeypatch.setattr(os, "write", filling)
        context = FakeContext()
        finished, _ = run_procedure(PLAN, journal, context=context)
        assert finished.ending is Ending.REFUSED and context.runners["masternode2"].commands == []
        monkeypatch.undo()
        assert journal.list_runs()[0].is_unfinished or journal.list_runs() == []

    def test_run_is_refused_if_the_journal_directory_cannot_be_created(self, tmp_path):
        (tmp_path / "file").write_text("")
        finished, _ = run_procedure(PLAN, Journal(tmp_path / "file" / "journal"))
        assert finished.ending is Ending.REFUSED and "cannot be written" in finished.message

    def test_run_id_with_a_path_traversal_is_rejected(self, journal):
        with pytest.raises(JournalError):
            journal.open_run(make_procedure(make_check_step(), id_="../../etc/passwd"), NOW)

    def test_secrets_are_not_written(self, journal):
        record, _ = journal.open_run(PLAN, NOW)
        pem = "-----BEGIN RSA PRIVATE KEY-----\nMIIEabc\n-----END RSA PRIVATE KEY-----"
        record.write(NOW, "ended", "short", stdout=f"password=hunter2\n{pem}\nAuthorization: Bearer abc.def")
        record.write(
            NOW, "command", "short", argv=["curl", "https://me:hunter3@nexus:8081/x", "--token=abc9"]
        )
        record.close()
        text = (journal.directory / "test-1.jsonl").read_text()
        for secret in ("hunter2", "MIIEabc", "abc.def", "hunter3", "abc9"):
            assert secret not in text
        assert "nexus:8081/x" in text

    def test_ports_and_secret_names_are_not_redacted(self, journal):
        record, _ = journal.open_run(PLAN, NOW)
        argv = ["oc", "delete", "secret", "etcd-peer-masternode3", "https://192.168.50.10:2379"]
        record.write(NOW, "command", "short", argv=argv)
        record.close()
        assert journal.read_run("test-1").entries[-1].facts["argv"] == argv

    def test_run_cannot_be_opened_twice_at_the_same_time(self, journal):
        record, _ = journal.open_run(PLAN, NOW)
        with pytest.raises(NotAllowed, match="another etcdtui"):
            journal.open_run(PLAN, NOW)
        record.close()
        write_started_run(journal)


class TestReading:
    def test_run_is_read_back_as_it_was_written(self, journal):
        write_started_run(journal)
        run_record = journal.read_run("test-1")
        assert (run_record.kind, run_record.cluster, run_record.title) == ("test", "prod", "A test")
        assert run_record.parameters["host"] == "masternode2"
        assert run_record.steps[1].argv == ("a", "b c")
        assert run_record.is_unfinished and run_record.ending is None
        assert run_record.last_step is not None and run_record.last_step.key == "short"
        assert run_record.step_states == {"short": StepState.RUNNING}
        assert run_record.updated_at == NOW + 1
        assert run_record.who.pid == os.getpid()

    @pytest.mark.parametrize(
        "torn",
        [
            b"",
            b"{",
            b'{"at": 1, "kind": "sta',
            b"\xff\xfe\x00",
            b"[1, 2]\n",
            b"null\n",
            pytest.param(b"[" * 100_000 + b"\n", id="deeply nested"),
            b'{"at": 1e300, "kind": "x"}\n',
        ],
    )
    def test_incomplete_last_line_is_skipped_and_the_run_can_be_appended_to(self, journal, torn):
        write_started_run(journal)
        path = journal.directory / "test-1.jsonl"
        with path.open("ab") as file:
            file.write(torn)
        assert len(journal.read_run("test-1").entries) == 2
        record, _ = journal.open_run(PLAN, NOW)
        record.write(NOW, "state", "short", state="done")
        record.close()
        assert journal.read_run("test-1").step_states["short"] is StepState.DONE
        assert journal.read_run("test-1").unreadable_lines == (1 if torn else 0)

    def test_file_truncated_at_any_byte_does_not_break_the_listing(self, journal):
        write_started_run(journal)
        path = journal.directory / "test-1.jsonl"
        whole = path.read_bytes()
        for cut in range(len(whole)):
            path.write_bytes(whole[:cut])
            runs = journal.list_runs()
            assert [r.id for r in runs] in ([], ["test-1"])

    def test_unrelated_and_damaged_files_are_not_listed(self, journal):
        write_started_run(journal)
        (journal.directory / "other.jsonl").write_text('{"at": 1, "kind": "header"}\n')
        whole = (journal.directory / "test-1.jsonl").read_text()
        (journal.directory / "damaged.jsonl").write_text(
            whole.replace(f'"pid": {os.getpid()}', '"pid": Infinity')
        )
        (journal.directory / "notes.txt").write_text("x")
        (journal.directory / "folder.jsonl").mkdir()
        assert [r.id for r in journal.list_runs()] == ["test-1"]
        with pytest.raises(JournalError, match="is not a valid journal file"):
            journal.read_run("other")

    def test_runs_are_listed_newest_first_and_filtered_by_cluster(self, journal):
        for number, id_ in enumerate(("test-1", "test-2")):
            record, _ = journal.open_run(make_procedure(make_check_step(), id_=id_), NOW + number)
            record.close()
        assert [r.id for r in journal.list_runs()] == ["test-2", "test-1"]
        assert journal.list_runs("other") == []
        assert [e.run for e in journal.iter_entries("prod")] == ["test-1", "test-2"]

    def test_empty_journal_lists_no_runs_and_rejects_an_unknown_id(self, journal):
        assert journal.list_runs() == []
        with pytest.raises(JournalError, match="There is no record"):
            journal.read_run("test-9")

    def test_abandoned_run_keeps_its_reason_and_cannot_be_resumed(self, journal):
        write_started_run(journal)
        assert journal.read_run("test-1").is_resumable
        journal.abandon("test-1", "The host was rebuilt.", NOW + 9)
        run_record = journal.read_run("test-1")
        assert run_record.abandon_reason == "The host was rebuilt."
        assert not run_record.is_unfinished and not run_record.is_resumable
        with pytest.raises(NotAllowed, match="abandoned"):
            journal.open_run(PLAN, NOW)


def open_run_and_die(directory: str) -> None:
    """Open a run, and kill this process while its record is open. This runs in a child process."""
    _record, _ = Journal(Path(directory)).open_run(make_procedure(make_check_step()), 1.0)
    os.kill(os.getpid(), 9)


class TestAlive:
    def test_run_counts_as_alive_while_its_journal_file_is_open(self, journal):
        record, run_record = journal.open_run(PLAN, NOW)
        assert run_record.is_alive and not run_record.is_resumable
        record.close()

    def test_run_of_a_killed_process_is_resumable(self, journal):
        code = f"import runpy; runpy.run_path({__file__!r})['open_run_and_die']({str(journal.directory)!r})"
        subprocess.run([sys.executable, "-c", code], check=False, timeout=WAIT_TIMEOUT)
        run_record = journal.read_run("test-1")
        assert run_record.is_unfinished and not run_record.is_alive and run_record.is_resumable

    def test_process_with_a_reused_pid_is_not_considered_alive(self):
        me = get_current_process()
        assert me.is_alive is True
        assert OperatorProcess(me.user, me.host, me.pid, "another boot/1").is_alive is False
        assert OperatorProcess(me.user, "elsewhere", me.pid, me.started).is_alive is None
        assert OperatorProcess(me.user, me.host, 0, "").is_alive is False, "0 stands for a group of processes"

    def test_exited_process_is_not_alive(self):
        gone = subprocess.Popen([sys.executable, "-c", ""])
        gone.wait()
        assert read_process_start_time(gone.pid) == ""
        assert OperatorProcess("me", socket.gethostname(), gone.pid, "x/1").is_alive is False


class TestListing:
    def format_last_line(self, journal: Journal) -> str:
        *header, line = format_journal(journal, None)
        assert [row.split()[:3] for row in header] == [["STARTED", "STATE", "CLUSTER"]] * len(
            journal.list_runs()
        )
        return line

    def test_listing_shows_the_state_of_each_run(self, journal):
        assert "is empty" in self.format_last_line(journal)
        record, _ = journal.open_run(PLAN, NOW)
        assert "  running  " in self.format_last_line(journal) and "A test" in self.format_last_line(journal)
        record.close()
        assert "  interrupted  " in self.format_last_line(journal)
        record, _ = journal.open_run(PLAN, NOW)
        record.write(NOW + 3, "finished", ending="done", sentence="It is done.")
        record.close()
        assert "  done  " in self.format_last_line(journal)

    @pytest.mark.parametrize("stopped_before", [False, True])
    def test_abandoned_run_is_listed_with_its_reason(self, journal, stopped_before):
        write_started_run(journal)
        if stopped_before:
            record, _ = journal.open_run(PLAN, NOW)
            record.write(NOW + 3, "finished", ending="stopped", sentence="Left.")
            record.close()
        journal.abandon("test-1", "The host \x1b[2J was rebuilt.", NOW + 9)
        line = self.format_last_line(journal)
        assert "  abandoned  " in line and "The host \\x1b[2J was rebuilt." in line
        full = format_run_details(journal.read_run("test-1"))
        assert any(text.startswith("  abandoned: The host") for text in full)

    def test_json_output_contains_every_line_of_the_journal(self, journal):
        write_started_run(journal)
        lines = [json.loads(line) for line in format_journal(journal, None, as_json=True)]
        assert [(line["run"], line["kind"]) for line in lines] == [("test-1", "header"), ("test-1", "state")]


def test_run_details_show_commands_and_results_without_escape_codes(journal):
    record, _ = journal.open_run(PLAN, NOW)
    record.write(NOW + 1, "command", "short", host="masternode2", argv=["sudo", "x y"])
    record.write(NOW + 2, "ended", "short", status=1, stdout="", stderr="bad \x1b[2J thing\n")
    record.write(NOW + 3, "finished", ending="failed", sentence="It failed.")
    record.close()
    lines = format_run_details(journal.read_run("test-1"))
    text = "\n".join(lines)
    assert "on masternode2 $ sudo 'x y'" in text
    assert "ended with exit code 1" in text and "failed: It failed." in text
    assert "\x1b" not in text
    assert all("\n" not in line for line in lines)
    for line in (journal.directory / "test-1.jsonl").read_text().splitlines():
        json.loads(line)


def test_long_final_message_is_not_truncated_in_run_details(journal):
    record, _ = journal.open_run(PLAN, NOW)
    long = "Restart every controller that watches the API. " * 24 + "The report is /reports/one.md."
    record.write(NOW + 3, "finished", ending="done", sentence=long)
    record.close()
    lines = format_run_details(journal.read_run("test-1"))
    assert lines[2] == f"  done: {long}"
    assert list(format_journal(journal, "test-1", raw=True))[-1].endswith("The report is /reports/one.md.")
