"""How the command log records commands, scripts and streams."""

from collections.abc import Sequence
from itertools import count

import pytest

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.etcd import commands
from etcdtui.etcd.commands import ClientAccess
from etcdtui.monitoring.command_log import MAX_RECORDS, CommandLog, LoggedRunner
from etcdtui.openshift.host import host_scripts
from etcdtui.openshift.host.host_scripts import format_documented_health_commands
from etcdtui.openshift.host.probe_scripts import build_member_script
from etcdtui.openshift.paths import Layout
from etcdtui.remote.command_wrapping import wrap_to_exit_on_eof
from etcdtui.remote.runner import CommandResult, Stream
from etcdtui.shell import load_script
from etcdtui.text import format_shell_command

SCRIPT = "a=$1\necho $a\n"


class FakeStream:
    error_output = b""
    code: int | None = None
    failure: Exception | None = None

    def send(self, data: bytes, timeout: float) -> None: ...

    def receive(self, timeout: float) -> bytes:
        if self.failure is not None:
            raise self.failure
        return b"x"

    def stderr(self) -> bytes:
        return self.error_output

    def status(self) -> int | None:
        return self.code

    def close(self) -> None: ...


class FakeRunner:
    host = "masternode1"

    def __init__(self, answer: CommandResult | Exception | None = None) -> None:
        self.answer = answer
        self.fake_stream = FakeStream()

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if isinstance(self.answer, Exception):
            raise self.answer
        assert self.answer is not None
        return self.answer

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        if isinstance(self.answer, Exception):
            raise self.answer
        return self.fake_stream

    def reconnect(self) -> None: ...

    def close(self) -> None: ...


def make_logged_runner(
    answer: CommandResult | Exception | None = None,
) -> tuple[CommandLog, LoggedRunner, FakeRunner]:
    time = count()
    log = CommandLog(lambda: 5000.0, lambda: float(next(time)))
    inner = FakeRunner(answer)
    return log, LoggedRunner(inner, log), inner


@pytest.mark.parametrize(
    ("argv", "title"),
    [
        (("sudo", "-n", "sh", "-c", SCRIPT, "etcdtui-look", "/var"), "sudo -n sh [script etcdtui-look] /var"),
        (
            ("sh", "-c", SCRIPT, "gate", "sudo", "/bin/bash", "-c", SCRIPT, "access"),
            "sh [script gate] sudo /bin/bash [script access]",
        ),
        (("sh", "-c", "echo short", "name"), "sh -c 'echo short' name"),
        (("etcdctl", "member", "list"), "etcdctl member list"),
    ],
)
def test_multiline_script_is_abbreviated_to_its_name(argv, title):
    assert format_shell_command(argv) == title


def test_successful_command_is_recorded_without_an_error():
    log, runner, _ = make_logged_runner(CommandResult(("true",), 0, b"", b"a warning\n"))
    runner.run(("true", "a b"), timeout=1)
    (record,) = log.records()
    assert (record.host, record.command, record.status, record.error) == ("masternode1", "true 'a b'", 0, "")
    assert (record.at, record.seconds) == (5000.0, 1.0)


def test_failed_command_is_recorded_with_its_last_stderr_line():
    log, runner, _ = make_logged_runner(
        CommandResult(("x",), 1, b"out", b"first\nsudo: a password is required\n\n")
    )
    runner.run(("x",), timeout=1)
    assert (log.records()[0].status, log.records()[0].error) == (1, "sudo: a password is required")


def test_command_that_raises_is_recorded_with_the_error_message():
    log, runner, _ = make_logged_runner(Unreachable("masternode1 is gone.", "Look at it."))
    with pytest.raises(Unreachable):
        runner.run(("x",), timeout=1)
    with pytest.raises(Unreachable):
        runner.stream(("y",), timeout=1)
    assert [(r.status, r.error) for r in log.records()] == [(None, "masternode1 is gone.")] * 2
    assert all(r.seconds is not None for r in log.records()), "neither is still running"


def test_stream_is_recorded_as_running_until_it_is_closed():
    log, runner, _ = make_logged_runner()
    stream = runner.stream(("cat",), timeout=1)
    assert stream.receive(1) == b"x"
    assert log.records()[0].seconds is None
    stream.close()
    stream.close()
    assert (log.records()[0].seconds, log.records()[0].error) == (1.0, "")


def test_stream_is_logged_as_finished_on_disconnect_but_not_on_timeout():
    log, runner, inner = make_logged_runner()
    stream = runner.stream(("openssl", "s_client"), timeout=1)
    inner.fake_stream.failure = TimedOut("nothing for 1 s")
    with pytest.raises(TimedOut):
        stream.receive(1)
    assert log.records()[0].seconds is None
    inner.fake_stream.failure = Unreachable("The command on masternode1 ended.")
    inner.fake_stream.error_output, inner.fake_stream.code = b"connect: refused\n", 1
    with pytest.raises(Unreachable):
        stream.receive(1)
    record = log.records()[0]
    assert (record.status, record.error) == (1, "connect: refused")
    assert record.seconds is not None


def test_repeated_identical_failures_share_a_record():
    log, runner, inner = make_logged_runner(CommandResult(("good",), 0, b"", b""))
    runner.run(("good",), timeout=1)
    for reason in ("refused", "refused", "refused", "no answer"):
        inner.answer = Unreachable(reason)
        for command in ("cat", "look"):  # two sources fail in turn
            with pytest.raises(Unreachable):
                runner.run((command,), timeout=1)
    assert [(r.command, r.error, r.repeat_count) for r in log.records()] == [
        ("good", "", 1),
        ("cat", "refused", 3),
        ("look", "refused", 3),
        ("cat", "no answer", 1),
        ("look", "no answer", 1),
    ]
    inner.answer = CommandResult(("cat",), 0, b"", b"")
    runner.run(("cat",), timeout=1)
    inner.answer = Unreachable("no answer")
    with pytest.raises(Unreachable):
        runner.run(("cat",), timeout=1)
    assert [r.repeat_count for r in log.records()][-2:] == [1, 1], "a success in between separates them"


def test_log_size_is_limited_and_running_commands_are_kept():
    log, runner, _ = make_logged_runner(CommandResult(("x",), 0, b"", b""))
    stream = runner.stream(("cat",), timeout=1)
    for _ in range(MAX_RECORDS // 2):
        runner.run(("x",), timeout=1)
    assert log.records()[0].command == "cat"
    for number in range(MAX_RECORDS):
        log.record_start("masternode1", (str(number),))
    assert len(log.records()) == MAX_RECORDS
    stream.close()


def test_failure_index_does_not_outgrow_the_log():
    log, _, _ = make_logged_runner()
    for number in range(MAX_RECORDS + 9):
        log.record_finish(log.record_start("masternode1", ("look", str(number))), None, "refused")
    assert len(log._last_failures) == len(log.records()) == MAX_RECORDS


def test_documented_health_commands_are_formatted_as_a_user_types_them():
    assert format_documented_health_commands(Layout(root="/a lab", etcd_scripts="/scripts")) == (
        "source '/a lab/scripts/etcd-common-tools'",
        "source '/a lab/scripts/etcd.env'",
        "etcdctl endpoint health",
    )


ACCESS = ClientAccess("/ca", "/crt", "/key", ("https://10.0.0.1:2379",), container="aa00")


@pytest.mark.parametrize(
    ("argv", "is_read_only"),
    [
        (host_scripts.build_full_probe_script(Layout()), True),
        (host_scripts.build_access_script(Layout()), True),
        (host_scripts.build_documented_health_command(Layout()), True),
        (("sudo", "-n", "sh", "-c", load_script("restore/page"), "etcdtui-read-page", "/db", "0", "8"), True),
        (build_member_script(Layout(), 3), True),
        (commands.make_member_list_command(ACCESS), True),
        (commands.make_endpoint_status_command(ACCESS.with_container_lookup), True),
        (
            wrap_to_exit_on_eof(
                commands.make_openssl_pipe_command("10.0.0.1", 2379, certificate="c", key="k", ca="a")
            ),
            True,
        ),
        (("sh", "-c", load_script("locks/take"), "etcdtui-lock", "/x", "run", "who"), True),
        (("sh", "-c", load_script("locks/break"), "etcdtui-lock", "/x", "run", "who"), False),
        (("sh", "-c", load_script("jobs/start"), "etcdtui-job", "/x", "job", "who", "reboot"), False),
        (("cat",), True),
        (("sudo", "-n", "cat", "/etc/hosts"), True),
        (commands.make_member_remove_command(ACCESS, 0xA3), False),
        (commands.make_defrag_command(ACCESS, "https://10.0.0.1:2379"), False),
        (("sudo", "-n", "systemctl", "restart", "kubelet"), False),
        (("sudo", "-n", "sh", "-c", SCRIPT, "etcdtui-look"), False),
        (("oc", "delete", "secret", "etcd-peer-a"), False),
    ],
)
def test_commands_are_classified_as_read_only_or_modifying(argv, is_read_only):
    log = CommandLog()
    log.record_start("masternode1", argv)
    assert [record.is_read_only for record in log.records()] == [is_read_only]


def test_modifying_commands_are_kept_longer_than_read_only_commands():
    log = CommandLog()
    log.record_finish(log.record_start("masternode1", ("sudo", "-n", "reboot")), 0)
    for _ in range(MAX_RECORDS + 5):
        log.record_finish(log.record_start("masternode1", ("cat", "/x")), 0)
    records = log.records()
    assert len(records) == MAX_RECORDS and records[0].title == "sudo -n reboot"


def test_unnamed_script_is_shown_in_full():
    assert format_shell_command(("sh", "-c", SCRIPT)) == f"sh -c '{SCRIPT}'"
