"""GatewayPipe over a scripted stream, and over openssl to a real etcd with mutual TLS."""

import contextlib
import os
import signal
import subprocess
import threading
import time
from collections import deque
from collections.abc import Iterator, Sequence

import pytest

from etcdtui.errors import (
    ClientCertificateRejected,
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
from tests.data.record import CertificateAuthority, EtcdCluster, find_etcd_binaries, run_etcd_cluster
from tests.live.ssh_servers import SSHD, Sshd
from tests.support.proc import read_proc_files
from tests.support.recorded_output import load_recording
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, assert_does_not_hang, poll_until

OK_RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
HANDSHAKE_STDERR = b"depth=0 CN = server\nverify return:1\n"
REQUESTS = [gateway_api.make_status_request(), gateway_api.make_version_request()]


class ScriptedStream:
    """A stream that replays events: bytes are received, a number is a pause in seconds, and b"" is EOF."""

    def __init__(self, *events: bytes | float, stderr: bytes = b"", status: int | None = None) -> None:
        self.events = list(events)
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
        if not self.events:
            self.time += timeout
            raise TimedOut("nothing")
        first = self.events[0]
        if isinstance(first, bytes):
            if first:
                self.events.pop(0)
            self.time += 0.001
            return first
        if first > timeout:
            self.events[0] = first - timeout
            self.time += timeout
            raise TimedOut("nothing")
        self.time += first
        self.events.pop(0)
        return self.receive(timeout - first)

    def stderr(self) -> bytes:
        return self._stderr

    def status(self) -> int | None:
        return self._status

    def close(self) -> None:
        self.closed += 1


def make_pipe(stream: ScriptedStream) -> GatewayPipe:
    return GatewayPipe(stream, ["openssl"], "https://10.0.0.1:2379", clock=lambda: stream.time)


def test_responses_are_yielded_as_they_arrive():
    stream = ScriptedStream(OK_RESPONSE[:7], 0.05, OK_RESPONSE[7:], 0.1, OK_RESPONSE)
    pipe = make_pipe(stream)
    responses = pipe.send_requests(REQUESTS, 1.0)
    # sent before the first response is read
    assert stream.sent.count(b"Host: 10.0.0.1:2379\r\n") == 2
    first = next(responses)
    assert (first.index, pipe.pending_count, pipe.is_usable) == (0, 1, False)
    second = next(responses)
    assert list(responses) == [] and pipe.is_usable and pipe.is_warm
    assert first.seconds == pytest.approx(0.052) and second.seconds == pytest.approx(0.153)


def test_response_can_still_be_read_after_a_timeout():
    stream = ScriptedStream(OK_RESPONSE, 2.5, OK_RESPONSE)
    pipe = make_pipe(stream)
    responses = pipe.send_requests(REQUESTS, 1.0)
    assert next(responses).index == 0
    with pytest.raises(TimedOut, match="no answer for 1 s"):
        next(responses)
    assert stream.closed == 0 and pipe.pending_count == 1
    with pytest.raises(TimedOut):
        next(pipe.receive_responses(1.0))
    (late,) = pipe.receive_responses(1.0)
    assert late.index == 1 and late.seconds > 2.5 and pipe.is_usable
    assert list(pipe.receive_responses(1.0)) == []


def test_closing_the_pipe_as_a_response_arrives_raises_connection_dropped():
    """This happens when a key listing is cancelled. Its reader expects either a response or an error."""
    stream = ScriptedStream(OK_RESPONSE)
    pipe = make_pipe(stream)

    class ClosingQueue(deque[int]):
        def popleft(self) -> int:
            number = super().popleft()
            pipe.close()
            return number

    pipe._waiting = ClosingQueue()
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        list(pipe.send_requests(REQUESTS[:1], 1.0))


def test_new_requests_are_refused_while_responses_are_outstanding():
    pipe = make_pipe(ScriptedStream())
    responses = pipe.send_requests(REQUESTS, 1.0)
    with pytest.raises(TimedOut):
        next(responses)
    with pytest.raises(ValueError, match="outstanding"):
        pipe.send_requests(REQUESTS, 1.0)


def test_timeout_message_shows_whether_the_tls_handshake_completed():
    for stderr, expected in (
        (HANDSHAKE_STDERR, "1 s after the TLS"),
        (b"", "1 s, not even to the TLS handshake"),
    ):
        with pytest.raises(TimedOut, match=expected):
            next(make_pipe(ScriptedStream(stderr=stderr)).send_requests(REQUESTS, 1.0))


def test_polling_with_a_zero_timeout_keeps_the_pipe_open():
    stream = ScriptedStream(OK_RESPONSE[:10], 5.0, OK_RESPONSE[10:], OK_RESPONSE)
    pipe = make_pipe(stream)
    with pytest.raises(TimedOut):
        next(pipe.send_requests(REQUESTS, 1.0))
    for _ in range(3):
        with pytest.raises(TimedOut):
            next(pipe.receive_responses(0.0))
    assert stream.closed == 0
    assert len(list(pipe.receive_responses(10.0))) == 2


def test_endlessly_trickling_response_times_out():
    head = b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n"
    dribble: list[bytes | float] = [head, *([0.9, b"x"] * 100)]
    with pytest.raises(TimedOut, match="never ends"):
        next(make_pipe(ScriptedStream(*dribble)).send_requests(REQUESTS, 1.0))


@pytest.mark.parametrize(
    ("case", "kind", "expected"),
    [
        ("wrong-ca", TlsFailed, "not signed by the configured CA"),
        ("foreign-client", ClientCertificateRejected, "our client certificate"),
        ("expired-server", TlsFailed, "expired"),
        ("other-address", TlsFailed, "another name or address"),
        ("missing-file", TlsFailed, "cannot be used"),
        ("no-tls", TlsFailed, "does not speak TLS"),
        ("refused", ConnectionRefused, "nothing is listening"),
    ],
)
def test_openssl_failure_is_explained_from_its_stderr(case, kind, expected):
    stream = ScriptedStream(b"", stderr=load_recording("openssl", "3.5.1", case).stderr.encode(), status=1)
    with pytest.raises(kind, match=expected) as caught:
        next(make_pipe(stream).send_requests(REQUESTS, 1.0))
    assert stream.closed and "masternode1" in caught.value.message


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
        (HANDSHAKE_STDERR, 0, NoGateway),
    ],
)
def test_error_type_depends_on_the_commands_stderr_and_exit_status(stderr, status, kind):
    with pytest.raises(kind):
        next(make_pipe(ScriptedStream(b"", stderr=stderr, status=status)).send_requests(REQUESTS, 1.0))


def test_eof_after_a_response_is_reported_as_a_dropped_connection_not_a_missing_grpc_gateway():
    stream = ScriptedStream(OK_RESPONSE, b"", stderr=HANDSHAKE_STDERR, status=0)
    responses = make_pipe(stream).send_requests(REQUESTS, 1.0)
    assert next(responses).index == 0
    with pytest.raises(ConnectionDropped, match=r"(?<!etcdtui )closed the connection"):
        next(responses)


def test_eof_in_the_middle_of_a_response_raises_connection_dropped():
    stream = ScriptedStream(OK_RESPONSE[:-1], b"", stderr=HANDSHAKE_STDERR + b"read:errno=104\n", status=1)
    with pytest.raises(ConnectionDropped, match="connection was dropped"):
        next(make_pipe(stream).send_requests(REQUESTS, 1.0))


def test_http2_response_is_reported_as_a_missing_grpc_gateway():
    stream = ScriptedStream(b"\x00\x00\x06\x04\x00\x00\x00\x00\x00", stderr=HANDSHAKE_STDERR)
    with pytest.raises(NoGateway):
        next(make_pipe(stream).send_requests(REQUESTS, 1.0))
    assert stream.closed


def test_more_responses_than_requests_raises_unexpected_output():
    stream = ScriptedStream(OK_RESPONSE + OK_RESPONSE + OK_RESPONSE)
    with pytest.raises(UnexpectedOutput, match="more responses than were requested"):
        list(make_pipe(stream).send_requests(REQUESTS, 1.0))


def test_sending_on_a_closed_pipe_raises_connection_dropped():
    pipe = make_pipe(ScriptedStream(OK_RESPONSE))
    pipe.close()
    pipe.close()
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        pipe.send_requests(REQUESTS, 1.0)


def test_closing_the_pipe_discards_pending_requests():
    pipe = make_pipe(ScriptedStream(OK_RESPONSE + OK_RESPONSE))
    responses = pipe.send_requests(REQUESTS, 1.0)
    next(responses)
    assert pipe.pending_count == 1
    pipe.close()
    assert (pipe.pending_count, pipe.is_usable) == (0, False)
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        list(responses)


def test_pipe_closed_after_a_timeout_keeps_reporting_the_timeout():
    pipe = make_pipe(ScriptedStream(stderr=HANDSHAKE_STDERR))
    with pytest.raises(TimedOut):
        next(pipe.send_requests(REQUESTS, 1.0))
    pipe.close()
    assert (pipe.pending_count, pipe.is_usable) == (0, False)
    for call in (lambda: pipe.send_requests(REQUESTS, 1.0), lambda: list(pipe.receive_responses(1.0))):
        with pytest.raises(TimedOut, match="gave no answer for 1 s"):
            call()


def test_closing_the_pipe_during_a_read_reports_that_etcdtui_closed_it():
    class ClosingStream(ScriptedStream):
        def receive(self, timeout: float) -> bytes:
            pipe.close()
            raise Unreachable("The stream from masternode1 was closed.")

    pipe = make_pipe(ClosingStream())
    with pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        list(pipe.send_requests(REQUESTS, 1.0))


def test_pipe_command_is_wrapped_to_exit_on_eof():
    commands: list[tuple[str, ...]] = []

    class RecordingStream(ScriptedStream):
        def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
            commands.append(tuple(argv))
            return self

    GatewayPipe(RecordingStream(), ["sudo", "-n", "openssl", "s_client"], "https://10.0.0.1:2379")
    assert commands == [wrap_to_exit_on_eof(["sudo", "-n", "openssl", "s_client"])]


# with a real etcd


@pytest.fixture(scope="module", params=find_etcd_binaries().items(), ids=lambda item: str(item[0]))
def cluster(request: pytest.FixtureRequest) -> Iterator[EtcdCluster]:
    _, binaries = request.param
    with run_etcd_cluster(binaries, members=1) as etcd_cluster:
        yield etcd_cluster


@pytest.fixture
def runner() -> Iterator[LocalRunner]:
    local = LocalRunner("here")
    yield local
    local.close()


def make_openssl_argv(cluster: EtcdCluster, port: int | None = None, **changes: str) -> tuple[str, ...]:
    certificate, key = cluster.client
    paths = {"certificate": str(certificate), "key": str(key), "ca": str(cluster.authority.ca)} | changes
    return make_openssl_pipe_command("127.0.0.1", port or cluster.clients["m1"], **paths, sudo=())


def find_openssl_pids(needle: str) -> list[int]:
    """Return the PIDs of openssl processes with ``needle`` in their command line."""
    lines = read_proc_files("cmdline").items()
    return [pid for pid, line in lines if line.startswith(b"openssl") and needle.encode() in line]


def wait_for_openssl_exit(needle: str) -> None:
    poll_until(lambda: not find_openssl_pids(needle), "openssl outlived its pipe")


@pytest.mark.tier("ci")
@pytest.mark.live
def test_pipelined_requests_to_a_real_etcd_are_answered_in_order(cluster, runner):
    pipe = GatewayPipe(runner, make_openssl_argv(cluster), cluster.endpoints[0])
    requests = [
        gateway_api.make_serializable_read_request(),
        gateway_api.make_status_request(),
        gateway_api.make_member_list_request(),
        gateway_api.make_linearizable_read_request(),
        gateway_api.make_metrics_request(),
    ]
    for _ in range(3):
        responses: list[PipeResponse] = list(pipe.send_requests(requests, WAIT_TIMEOUT))
        assert [a.index for a in responses] == [0, 1, 2, 3, 4]
        assert [a.seconds for a in responses] == sorted(a.seconds for a in responses)
        gateway_api.check_read_response(responses[0].response)
        assert gateway_api.parse_status(responses[1].response).is_leader
        assert [m.name for m in gateway_api.parse_member_list(responses[2].response).members] == ["m1"]
        gateway_api.check_read_response(responses[3].response)
        assert len(gateway_api.parse_metrics(responses[4].response)) > 10_000
    assert pipe.is_usable
    assert find_openssl_pids(str(cluster.directory))
    pipe.close()
    wait_for_openssl_exit(str(cluster.directory))


@pytest.mark.live
@pytest.mark.parametrize("letter", [b"Q", b"R", b"k", b"K"])
def test_input_starting_with_an_openssl_command_letter_is_sent_as_plain_data(cluster, runner, letter):
    """A block of input that begins with a letter must not end or renegotiate the connection."""
    stream = runner.stream(make_openssl_argv(cluster), timeout=WAIT_TIMEOUT)
    try:
        stream.send(b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: 40\r\n\r\n", WAIT_TIMEOUT)
        time.sleep(0.3)
        stream.send(letter + b"\n" + b"x" * 38, WAIT_TIMEOUT)
        time.sleep(0.3)
        stream.send(b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n", WAIT_TIMEOUT)
        parser, responses = ResponseParser(), []
        while len(responses) < 2:
            responses += parser.feed(stream.receive(WAIT_TIMEOUT))
        assert [response.status for response in responses] == [400, 200]
        assert stream.status() is None
    finally:
        stream.close()


@pytest.mark.live
def test_openssl_exits_when_its_stdin_is_closed(cluster):
    """As when sshd closes the input of a command whose channel is gone."""
    read, write = os.pipe()
    process = subprocess.Popen(
        make_openssl_argv(cluster), stdin=read, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    os.close(read)
    time.sleep(0.5)
    assert process.poll() is None
    os.close(write)
    assert process.wait(WAIT_TIMEOUT) == 0


@pytest.mark.tier("ci")
@pytest.mark.live
def test_real_connection_tls_and_command_failures_raise_specific_errors(cluster, runner, tmp_path):
    other = CertificateAuthority(tmp_path, "other-ca")
    certificate, key = other.issue("stranger")
    cases: list[tuple[tuple[str, ...], type[EtcdTuiError]]] = [
        (make_openssl_argv(cluster, cluster.spare_ports[0]), ConnectionRefused),
        (make_openssl_argv(cluster, ca=str(other.ca)), TlsFailed),
        (make_openssl_argv(cluster, certificate=str(certificate), key=str(key)), TlsFailed),
        (make_openssl_argv(cluster, certificate=str(tmp_path / "none")), TlsFailed),
        (("etcdtui-no-such-openssl", *make_openssl_argv(cluster)[1:]), CommandFailed),
        (("sh", "-c", "echo 'sudo: a password is required' >&2; exit 1"), SudoRefused),
    ]
    for argv, kind in cases:
        pipe = GatewayPipe(runner, argv, cluster.endpoints[0])
        with pytest.raises(kind):
            list(pipe.send_requests([gateway_api.make_version_request()], WAIT_TIMEOUT))
    wait_for_openssl_exit(str(cluster.directory))


def test_command_that_exits_before_the_first_request_reports_its_cause(runner):
    argv = ("sh", "-c", "echo 'sudo: a password is required' >&2; exit 1")
    pipe = GatewayPipe(runner, argv, "https://10.0.0.1:2379")
    poll_until(lambda: pipe._stream.status() is not None)
    with pytest.raises(SudoRefused):
        list(pipe.send_requests(REQUESTS, WAIT_TIMEOUT))


@pytest.mark.live
def test_responses_of_a_paused_member_arrive_after_it_resumes(cluster, runner):
    pipe = GatewayPipe(runner, make_openssl_argv(cluster), cluster.endpoints[0])
    list(pipe.send_requests([gateway_api.make_version_request()], WAIT_TIMEOUT))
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
    responses = list(pipe.receive_responses(WAIT_TIMEOUT))
    assert [a.index for a in responses] == [0, 1] and responses[0].seconds > 0.4
    pipe.close()


def test_closing_the_pipe_interrupts_the_wait_for_stderr(monkeypatch):
    monkeypatch.setattr("etcdtui.remote.etcd_pipe.STDERR_TIMEOUT", HANG_SECONDS)
    stream = ScriptedStream(b"")
    pipe = GatewayPipe(stream, ["openssl"], "https://10.0.0.1:2379")
    closing = threading.Timer(0.1, pipe.close)
    closing.start()
    with assert_does_not_hang(), pytest.raises(ConnectionDropped, match="etcdtui closed the connection"):
        next(pipe.send_requests(REQUESTS, WAIT_TIMEOUT))
    closing.join()


@pytest.mark.live
@pytest.mark.parametrize("transport", ["local", "ssh"])
def test_closing_the_pipe_kills_an_openssl_stuck_in_the_handshake(cluster, transport, tmp_path):
    with contextlib.ExitStack() as stack:
        runner: LocalRunner | SshRunner = LocalRunner("here")
        if transport == "ssh":
            if not SSHD:
                pytest.skip("no sshd on this machine")
            server = Sshd(tmp_path / "sshd")
            stack.callback(server.stop)
            runner = server.runner()
        stack.callback(runner.close)
        process = cluster.processes["m1"]
        process.send_signal(signal.SIGSTOP)
        stack.callback(process.send_signal, signal.SIGCONT)
        pipe = GatewayPipe(runner, make_openssl_argv(cluster), cluster.endpoints[0])
        with pytest.raises(TimedOut, match="not even to the TLS handshake"):
            list(pipe.send_requests([gateway_api.make_version_request()], 0.5))
        assert find_openssl_pids(str(cluster.directory))
        pipe.close()
        wait_for_openssl_exit(str(cluster.directory))


@pytest.mark.live
def test_invalid_request_raises_a_gateway_error_with_etcds_message(cluster, runner):
    pipe = GatewayPipe(runner, make_openssl_argv(cluster), cluster.endpoints[0])
    (response,) = pipe.send_requests([HttpRequest("POST", "/v3/kv/range", b"{}")], WAIT_TIMEOUT)
    with pytest.raises(GatewayError, match="key is not provided"):
        gateway_api.check_read_response(response.response)
    pipe.close()
