"""GatewayPipe over a scripted stream, and over openssl to a real etcd with mutual TLS."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from etcdtui.errors import (
    CommandFailed,
    ConnectionDropped,
    ConnectionRefused,
    EtcdTuiError,
    SudoRefused,
    TimedOut,
    TlsFailed,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.etcd import gateway_api
from etcdtui.etcd.commands import make_openssl_pipe_command
from etcdtui.etcd.gateway_api import GatewayError
from etcdtui.etcd.http1 import HttpRequest, NoGateway, ResponseParser
from etcdtui.remote.command_wrapping import wrap_to_exit_on_eof
from etcdtui.remote.etcd_pipe import GatewayPipe, PipeResponse
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import CommandResult, Stream
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.data.record import Authority, Trio, found_binaries, trio
from tests.live.reach_sshd import SSHD, Sshd
from tests.recorded import recorded
from tests.support.proc import read_processes
from tests.waiting import GIVE_UP, HANGS, soon, until

OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
SHAKEN = b"depth=0 CN = server\nverify return:1\n"
ASK = [gateway_api.make_status_request(), gateway_api.make_version_request()]


class Script:
    """A stream that replays events: bytes are received, a number is a pause in seconds, and b"" is EOF."""

    def __init__(self, *scene: bytes | float, stderr: bytes = b"", status: int | None = None) -> None:
        self.scene = list(scene)
        self.sent = b""
        self.time = 100.0
        self.closed = 0
        self._stderr, self._status = stderr, status

    @property
    def host(self) -> str:
        return "masternode1"

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        raise AssertionError("a pipe runs nothing")

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        return self

    def send(self, data: bytes, timeout: float) -> None:
        self.sent += data

    def receive(self, timeout: float) -> bytes:
        if not self.scene:
            self.time += timeout
            raise TimedOut("nothing")
        first = self.scene[0]
        if isinstance(first, bytes):
            if first:
                self.scene.pop(0)
            self.time += 0.001
            return first
        if first > timeout:
            self.scene[0] = first - timeout
            self.time += timeout
            raise TimedOut("nothing")
        self.time += first
        self.scene.pop(0)
        return self.receive(timeout - first)

    def stderr(self) -> bytes:
        return self._stderr

    def status(self) -> int | None:
        return self._status

    def close(self) -> None:
        self.closed += 1


def pipe_of(script: Script) -> GatewayPipe:
    return GatewayPipe(script, ["openssl"], "https://10.0.0.1:2379", clock=lambda: script.time)


def test_answers_are_yielded_as_they_come() -> None:
    script = Script(OK[:7], 0.05, OK[7:], 0.1, OK)
    pipe = pipe_of(script)
    answers = pipe.send_requests(ASK, 1.0)
    # sent before the first response is read
    assert script.sent.count(b"Host: 10.0.0.1:2379\r\n") == 2
    first = next(answers)
    assert (first.index, pipe.pending_count, pipe.is_usable) == (0, 1, False)
    second = next(answers)
    assert list(answers) == [] and pipe.is_usable and pipe.is_warm
    assert first.seconds == pytest.approx(0.052) and second.seconds == pytest.approx(0.153)


def test_a_late_answer_is_slow_not_lost() -> None:
    script = Script(OK, 2.5, OK)
    pipe = pipe_of(script)
    answers = pipe.send_requests(ASK, 1.0)
    assert next(answers).index == 0
    with pytest.raises(TimedOut, match="no answer for 1 s"):
        next(answers)
    assert script.closed == 0 and pipe.pending_count == 1
    with pytest.raises(TimedOut):
        next(pipe.receive_responses(1.0))
    (late,) = pipe.receive_responses(1.0)
    assert late.index == 1 and late.seconds > 2.5 and pipe.is_usable
    assert list(pipe.receive_responses(1.0)) == []


def test_an_answer_that_comes_as_the_pipe_is_closed_is_an_error_and_no_silence() -> None:
    """This happens when a key listing is cancelled. Its reader expects either a response or an error."""
    script = Script(OK)
    pipe = pipe_of(script)

    class Closing(deque[int]):
        def popleft(self) -> int:
            number = super().popleft()
            pipe.close()
            return number

    pipe._waiting = Closing()
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        list(pipe.send_requests(ASK[:1], 1.0))


def test_nothing_new_is_asked_while_answers_are_due() -> None:
    pipe = pipe_of(Script())
    answers = pipe.send_requests(ASK, 1.0)
    with pytest.raises(TimedOut):
        next(answers)
    with pytest.raises(ValueError, match="outstanding"):
        pipe.send_requests(ASK, 1.0)


def test_silence_tells_whether_there_was_a_handshake() -> None:
    for stderr, words in ((SHAKEN, "1 s after the TLS"), (b"", "1 s, not even to the TLS handshake")):
        with pytest.raises(TimedOut, match=words):
            next(pipe_of(Script(stderr=stderr)).send_requests(ASK, 1.0))


def test_looking_without_patience_keeps_the_pipe() -> None:
    script = Script(OK[:10], 5.0, OK[10:], OK)
    pipe = pipe_of(script)
    with pytest.raises(TimedOut):
        next(pipe.send_requests(ASK, 1.0))
    for _ in range(3):
        with pytest.raises(TimedOut):
            next(pipe.receive_responses(0.0))
    assert script.closed == 0
    assert len(list(pipe.receive_responses(10.0))) == 2


def test_an_answer_that_dribbles_for_ever_ends() -> None:
    head = b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n"
    dribble: list[bytes | float] = [head, *([0.9, b"x"] * 100)]
    with pytest.raises(TimedOut, match="never ends"):
        next(pipe_of(Script(*dribble)).send_requests(ASK, 1.0))


@pytest.mark.parametrize(
    ("case", "kind", "words"),
    [
        ("wrong-ca", TlsFailed, "not signed by the configured CA"),
        ("foreign-client", TlsFailed, "our client certificate"),
        ("expired-server", TlsFailed, "expired"),
        ("other-address", TlsFailed, "another name or address"),
        ("missing-file", TlsFailed, "cannot be used"),
        ("no-tls", TlsFailed, "does not speak TLS"),
        ("refused", ConnectionRefused, "nothing is listening"),
    ],
)
def test_the_end_is_explained(case: str, kind: type[EtcdTuiError], words: str) -> None:
    script = Script(b"", stderr=recorded("openssl", "3.5.1", case).stderr.encode(), status=1)
    with pytest.raises(kind, match=words) as caught:
        next(pipe_of(script).send_requests(ASK, 1.0))
    assert script.closed and "masternode1" in caught.value.message


@pytest.mark.parametrize(
    ("stderr", "status", "kind"),
    [
        (b"sudo: a password is required\n", 1, SudoRefused),
        (b"sudo: openssl: command not found\n", 1, CommandFailed),
        (b"", 127, CommandFailed),
        (b"connect:errno=113\n", 1, Unreachable),
        (b"connect:errno=110\n", 1, TimedOut),
        (b"", 1, ConnectionDropped),
        (b"\xff\xfe strange words", 3, Unreachable),
        (SHAKEN, 0, NoGateway),
    ],
)
def test_other_ends(stderr: bytes, status: int, kind: type[EtcdTuiError]) -> None:
    with pytest.raises(kind):
        next(pipe_of(Script(b"", stderr=stderr, status=status)).send_requests(ASK, 1.0))


def test_a_warm_pipe_that_ends_is_no_missing_gateway() -> None:
    script = Script(OK, b"", stderr=SHAKEN, status=0)
    answers = pipe_of(script).send_requests(ASK, 1.0)
    assert next(answers).index == 0
    with pytest.raises(ConnectionDropped, match=r"(?<!etcdtui )closed the connection"):
        next(answers)


def test_an_end_within_an_answer_is_the_ends_fault() -> None:
    script = Script(OK[:-1], b"", stderr=SHAKEN + b"read:errno=104\n", status=1)
    with pytest.raises(ConnectionDropped, match="connection was dropped"):
        next(pipe_of(script).send_requests(ASK, 1.0))


def test_http2_means_no_gateway() -> None:
    script = Script(b"\x00\x00\x06\x04\x00\x00\x00\x00\x00", stderr=SHAKEN)
    with pytest.raises(NoGateway):
        next(pipe_of(script).send_requests(ASK, 1.0))
    assert script.closed


def test_more_answers_than_questions() -> None:
    script = Script(OK + OK + OK)
    with pytest.raises(UnexpectedOutput, match="more responses than were requested"):
        list(pipe_of(script).send_requests(ASK, 1.0))


def test_a_closed_pipe_says_so() -> None:
    pipe = pipe_of(Script(OK))
    pipe.close()
    pipe.close()
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        pipe.send_requests(ASK, 1.0)


def test_closing_forgets_what_was_asked() -> None:
    pipe = pipe_of(Script(OK + OK))
    answers = pipe.send_requests(ASK, 1.0)
    next(answers)
    assert pipe.pending_count == 1
    pipe.close()
    assert (pipe.pending_count, pipe.is_usable) == (0, False)
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        list(answers)


def test_after_a_silence_closing_is_not_the_cause() -> None:
    pipe = pipe_of(Script(stderr=SHAKEN))
    with pytest.raises(TimedOut):
        next(pipe.send_requests(ASK, 1.0))
    pipe.close()
    assert (pipe.pending_count, pipe.is_usable) == (0, False)
    for again in (lambda: pipe.send_requests(ASK, 1.0), lambda: list(pipe.receive_responses(1.0))):
        with pytest.raises(TimedOut, match="gave no answer for 1 s"):
            again()


def test_closing_from_another_thread_while_waiting_is_not_the_cause() -> None:
    class Closed(Script):
        def receive(self, timeout: float) -> bytes:
            pipe.close()
            raise Unreachable("The stream from masternode1 was closed.")

    pipe = pipe_of(Closed())
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        list(pipe.send_requests(ASK, 1.0))


def test_the_command_is_tied_to_its_input() -> None:
    commands: list[tuple[str, ...]] = []

    class Noted(Script):
        def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
            commands.append(tuple(argv))
            return self

    GatewayPipe(Noted(), ["sudo", "-n", "openssl", "s_client"], "https://10.0.0.1:2379")
    assert commands == [wrap_to_exit_on_eof(["sudo", "-n", "openssl", "s_client"])]


# with a real etcd


@pytest.fixture(scope="module", params=found_binaries().items(), ids=lambda item: str(item[0]))
def cluster(request: pytest.FixtureRequest) -> Iterator[Trio]:
    _, binaries = request.param
    with trio(binaries, members=1) as one:
        yield one


@pytest.fixture
def runner() -> Iterator[LocalRunner]:
    local = LocalRunner("here")
    yield local
    local.close()


def argv_of(cluster: Trio, port: int | None = None, **changes: str) -> tuple[str, ...]:
    certificate, key = cluster.client
    paths = {"certificate": str(certificate), "key": str(key), "ca": str(cluster.authority.ca)} | changes
    return make_openssl_pipe_command("127.0.0.1", port or cluster.clients["m1"], **paths, sudo=())


def openssl_processes(needle: str) -> list[int]:
    """Return the PIDs of openssl processes with ``needle`` in their command line."""
    lines = read_processes("cmdline").items()
    return [pid for pid, line in lines if line.startswith(b"openssl") and needle.encode() in line]


def ended(needle: str) -> None:
    until(lambda: not openssl_processes(needle), "openssl outlived its pipe")


@pytest.mark.live
def test_real_requests_share_one_way(cluster: Trio, runner: LocalRunner) -> None:
    pipe = GatewayPipe(runner, argv_of(cluster), cluster.endpoints[0])
    requests = [
        gateway_api.make_serializable_read_request(),
        gateway_api.make_status_request(),
        gateway_api.make_member_list_request(),
        gateway_api.make_linearizable_read_request(),
        gateway_api.make_metrics_request(),
    ]
    for _ in range(3):
        answers: list[PipeResponse] = list(pipe.send_requests(requests, GIVE_UP))
        assert [a.index for a in answers] == [0, 1, 2, 3, 4]
        assert [a.seconds for a in answers] == sorted(a.seconds for a in answers)
        gateway_api.check_read_response(answers[0].response)
        assert gateway_api.parse_status(answers[1].response).is_leader
        assert [m.name for m in gateway_api.parse_member_list(answers[2].response).members] == ["m1"]
        gateway_api.check_read_response(answers[3].response)
        assert len(gateway_api.parse_metrics(answers[4].response)) > 10_000
    assert pipe.is_usable
    assert openssl_processes(str(cluster.folder))
    pipe.close()
    ended(str(cluster.folder))


@pytest.mark.live
@pytest.mark.parametrize("letter", [b"Q", b"R", b"k", b"K"])
def test_command_letters_are_data(cluster: Trio, runner: LocalRunner, letter: bytes) -> None:
    """A block of input that begins with a letter must not end or renegotiate the connection."""
    stream = runner.stream(argv_of(cluster), timeout=GIVE_UP)
    try:
        stream.send(b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: 40\r\n\r\n", GIVE_UP)
        time.sleep(0.3)
        stream.send(letter + b"\n" + b"x" * 38, GIVE_UP)
        time.sleep(0.3)
        stream.send(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n", GIVE_UP)
        parser, found = ResponseParser(), []
        while len(found) < 2:
            found += parser.feed(stream.receive(GIVE_UP))
        assert [response.status for response in found] == [400, 200]
        assert stream.status() is None
    finally:
        stream.close()


@pytest.mark.live
def test_the_end_of_input_ends_openssl(cluster: Trio) -> None:
    """As when sshd closes the input of a command whose channel is gone."""
    read, write = os.pipe()
    process = subprocess.Popen(
        argv_of(cluster), stdin=read, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    os.close(read)
    time.sleep(0.5)
    assert process.poll() is None
    os.close(write)
    assert process.wait(GIVE_UP) == 0


@pytest.mark.live
def test_real_failures(cluster: Trio, runner: LocalRunner, tmp_path: Path) -> None:
    other = Authority(tmp_path, "other-ca")
    certificate, key = other.issue("stranger")
    cases: list[tuple[tuple[str, ...], type[EtcdTuiError]]] = [
        (argv_of(cluster, cluster.spare[0]), ConnectionRefused),
        (argv_of(cluster, ca=str(other.ca)), TlsFailed),
        (argv_of(cluster, certificate=str(certificate), key=str(key)), TlsFailed),
        (argv_of(cluster, certificate=str(tmp_path / "none")), TlsFailed),
        (("etcdtui-no-such-openssl", *argv_of(cluster)[1:]), CommandFailed),
        (("sh", "-c", "echo 'sudo: a password is required' >&2; exit 1"), SudoRefused),
    ]
    for argv, kind in cases:
        pipe = GatewayPipe(runner, argv, cluster.endpoints[0])
        with pytest.raises(kind):
            list(pipe.send_requests([gateway_api.make_version_request()], GIVE_UP))
    ended(str(cluster.folder))


def test_the_reason_of_one_that_ended_before_it_was_asked(runner: LocalRunner) -> None:
    words = ("sh", "-c", "echo 'sudo: a password is required' >&2; exit 1")
    pipe = GatewayPipe(runner, words, "https://10.0.0.1:2379")
    until(lambda: pipe._stream.status() is not None)
    with pytest.raises(SudoRefused):
        list(pipe.send_requests(ASK, GIVE_UP))


@pytest.mark.live
def test_a_frozen_member_is_slow_not_lost(cluster: Trio, runner: LocalRunner) -> None:
    pipe = GatewayPipe(runner, argv_of(cluster), cluster.endpoints[0])
    list(pipe.send_requests([gateway_api.make_version_request()], GIVE_UP))
    process = cluster.processes["m1"]
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOWAIT)  # a signal takes its time to arrive
    try:
        with pytest.raises(TimedOut):
            list(
                pipe.send_requests(
                    [gateway_api.make_status_request(), gateway_api.make_version_request()], 0.4
                )
            )
        assert pipe.pending_count == 2
    finally:
        process.send_signal(signal.SIGCONT)
    answers = list(pipe.receive_responses(GIVE_UP))
    assert [a.index for a in answers] == [0, 1] and answers[0].seconds > 0.4
    pipe.close()


def test_whoever_closes_a_pipe_that_ended_does_not_wait_for_its_last_words(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("etcdtui.remote.etcd_pipe.STDERR_TIMEOUT", HANGS)
    script = Script(b"")
    pipe = GatewayPipe(script, ["openssl"], "https://10.0.0.1:2379")
    closing = threading.Timer(0.1, pipe.close)
    closing.start()
    with soon(), pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        next(pipe.send_requests(ASK, GIVE_UP))
    closing.join()


@pytest.mark.live
@pytest.mark.parametrize("way", ["local", "ssh"])
def test_nothing_is_left_of_a_handshake_that_hangs(cluster: Trio, way: str, tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:
        runner: LocalRunner | SshRunner = LocalRunner("here")
        if way == "ssh":
            if not SSHD:
                pytest.skip("no sshd on this machine")
            server = Sshd(tmp_path / "sshd")
            stack.callback(server.stop)
            runner = server.runner()
        stack.callback(runner.close)
        process = cluster.processes["m1"]
        process.send_signal(signal.SIGSTOP)
        stack.callback(process.send_signal, signal.SIGCONT)
        pipe = GatewayPipe(runner, argv_of(cluster), cluster.endpoints[0])
        with pytest.raises(TimedOut, match="not even to the TLS handshake"):
            list(pipe.send_requests([gateway_api.make_version_request()], 0.5))
        assert openssl_processes(str(cluster.folder))
        pipe.close()
        ended(str(cluster.folder))


@pytest.mark.live
def test_a_wrong_path_is_an_error_of_etcds(cluster: Trio, runner: LocalRunner) -> None:
    pipe = GatewayPipe(runner, argv_of(cluster), cluster.endpoints[0])
    (answer,) = pipe.send_requests([HttpRequest("POST", "/v3/kv/range", b"{}")], GIVE_UP)
    with pytest.raises(GatewayError, match="key is not provided"):
        gateway_api.check_read_response(answer.response)
    pipe.close()
