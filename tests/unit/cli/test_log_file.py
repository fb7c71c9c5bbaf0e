"""``--log-file``: private, bounded, without repetitions and secrets."""

import logging
import threading
from pathlib import Path

import pytest

from etcdtui.cli import log_file
from etcdtui.cli.log_file import log_to_file
from etcdtui.cli.main import COMMANDS, build_parser, main

log = logging.getLogger("etcdtui.tested")


def test_every_command_accepts_log_file_before_or_after_its_name(tmp_path):
    parser = build_parser()
    assert all("--log-file" in parser.commands[name]._option_string_actions for name in COMMANDS)
    for args in (["--log-file", "x"], ["--log-file", "x", "status"], ["status", "--log-file", "x"]):
        assert parser.parse_args(args).log_file == Path("x")
    assert main(["lab", "do", str(tmp_path), "nothing", "--log-file", str(tmp_path / "log")]) == 64
    assert "exit code 64" in (tmp_path / "log").read_text()


def test_log_file_from_the_environment_is_made_private_and_appended_to(tmp_path, monkeypatch):
    (file := tmp_path / "log").write_text("earlier\n")
    file.chmod(0o644)
    monkeypatch.setenv("ETCDTUI_LOG_FILE", str(file))
    assert main(["help"]) == 0
    assert file.stat().st_mode & 0o777 == 0o600
    assert file.read_text().startswith("earlier\n") and "exit code 0" in file.read_text()


@pytest.mark.parametrize("name", ["no/folder", "."])
def test_unwritable_log_path_is_refused_before_the_command_runs(name, tmp_path, capsys):
    assert main(["help", "--log-file", str(tmp_path / name)]) == 64
    output = capsys.readouterr()
    assert not output.out and "--log-file" in output.err and "Traceback" not in output.err


def test_later_logging_failure_is_reported_only_once(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(log_file, "MAX_LOG_BYTES", 200)
    (directory := tmp_path / "logs").mkdir()
    with log_to_file(directory / "log", []):
        directory.rename(tmp_path / "moved")
        for number in range(20):
            log.info("line-%d", number)
    assert len(capsys.readouterr().err.splitlines()) == 1


def test_log_rotates_between_two_private_files_of_limited_size(tmp_path, monkeypatch):
    monkeypatch.setattr(log_file, "MAX_LOG_BYTES", 2000)
    with log_to_file(tmp_path / "log", []):
        for number in range(500):
            log.info("line-%d", number)
    files = sorted(tmp_path.iterdir())
    assert [(f.stat().st_size <= 2000, f.stat().st_mode & 0o777) for f in files] == [(True, 0o600)] * 2
    assert "line-499" in files[0].read_text()


def test_repeated_messages_are_dropped_and_changes_are_logged(tmp_path):
    with log_to_file(tmp_path / "log", []):
        for state in ("up", "down", "up"):
            for took in range(100):
                for host in ("10.0.0.1", "10.0.0.2"):
                    log.info("%s is %s after %.2f s", host, state, took / 7, extra={"about": host})
    lines = (tmp_path / "log").read_text().splitlines()[1:]
    assert [line.split()[-4] for line in lines] == ["up", "up", "down", "down", "up", "up"]


@pytest.mark.logs_exception("ValueError")
def test_thread_crash_is_logged_without_the_text_of_a_third_party_error(tmp_path, monkeypatch):
    monkeypatch.setattr(threading, "excepthook", lambda hook_args: None)
    quoted = "hunter2"

    def parse_answer() -> None:
        raise ValueError(quoted)

    with log_to_file(tmp_path / "log", []):
        (thread := threading.Thread(target=parse_answer)).start()
        thread.join()
    written = (tmp_path / "log").read_text()
    assert "in parse_answer" in written and "ValueError" in written and quoted not in written


@pytest.mark.parametrize(
    "text",
    [
        "https://me:{}@proxy.example",
        "Authorization: Bearer {}",
        "oc login --token={}",
        "sha256~{}",
        "eyJhbGc.{}.c2ln",
        "AGE-SECRET-KEY-1{}",
        "?X-Amz-Signature={}&a=b",
        "-----BEGIN OPENSSH PRIVATE KEY-----\n{}\n-----END OPENSSH PRIVATE KEY-----",
    ],
)
def test_secret_in_a_message_or_an_error_is_redacted(text, tmp_path):
    with log_to_file(tmp_path / "log", []):
        log.info("%s", text.format("hunter2"), exc_info=OSError(text.format("hunter2")))
    written = (tmp_path / "log").read_text()
    assert "OSError" in written and "hunter2" not in written
