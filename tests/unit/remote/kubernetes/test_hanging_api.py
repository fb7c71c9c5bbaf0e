"""An API server whose requests hang, are slow, or fail on their way to the kubelet. Time is simulated."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.errors import KubeletUnreachable, PodMissing, RequestTimedOut, Unreachable
from etcdtui.remote.kubernetes import api_client, pod_runner, request_times
from etcdtui.remote.kubernetes.pod_exec import ExecTarget, PodExecStream

CONTAINER = ExecTarget("m0", "openshift-etcd", "etcd-m0", "etcdctl")
POST_ERROR_PREFIX = 'error sending request: Post \\"https://192.0.2.10:10250/exec\\": '


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    for module in (api_client, pod_runner):
        monkeypatch.setattr(module, "time", clock)
    return clock


def make_api(clock, durations):
    def send_request(method, request, query, content_type):
        needed = durations.pop(0)
        clock.now += min(needed, request.timeout[1])
        if needed > request.timeout[1]:
            raise RequestTimedOut("No answer.")
        return 200, b"{}"

    client = api_client.ApiClient()
    client._send_request = send_request
    return client


def test_hanging_read_is_retried_after_a_short_timeout(clock):
    assert make_api(clock, [60, 60, 0]).get("/x") == {}
    assert clock.now == 2 * request_times.MIN_SHORT_TIMEOUT


def test_timeout_adapts_to_a_slow_api_so_later_reads_are_not_retried(clock):
    client = make_api(clock, [2] * 20)
    client.get("/x")
    clock.now = 0
    for _ in range(8):
        client.get("/x")
    assert clock.now == 8 * 2


def test_command_that_hangs_while_starting_fails_at_the_start_timeout_not_its_own_longer_one(
    clock, monkeypatch
):
    def hang(api, container, argv, deadline):
        clock.now = deadline
        raise RequestTimedOut("No answer.")

    monkeypatch.setattr(pod_runner, "start_exec", start := Mock(side_effect=hang))
    with pytest.raises(RequestTimedOut):
        pod_runner.PodRunner(CONTAINER, api_client.ApiClient).run(("etcdctl", "defrag"), timeout=1800)
    assert (clock.now, start.call_count) == (pod_runner.START_TIMEOUT, 4)


@pytest.fixture
def time_start(clock, monkeypatch):
    """Return a function that measures how long a command takes to start, given its handshake durations.

    The function returns None if the start times out.
    """
    client = api_client.ApiClient()

    def time_start(*durations):
        remaining = list(durations)

        def start(api, container, argv, deadline):
            ready = clock.now + (remaining.pop(0) if len(remaining) > 1 else remaining[0])
            clock.now = min(ready, deadline)
            if ready > deadline:
                raise RequestTimedOut("No answer.")
            return Mock()

        monkeypatch.setattr(pod_runner, "start_exec", start)
        clock.now = 0
        try:
            pod_runner.PodRunner(CONTAINER, lambda: client).stream(("true",), timeout=60)
        except RequestTimedOut:
            assert clock.now == pod_runner.START_TIMEOUT
            return None
        return clock.now

    return time_start


@pytest.mark.parametrize(("handshake", "first"), [(2, 6.5), (4, None), (7.5, None)])
def test_timeout_adapts_to_slow_handshakes_after_the_first_command(time_start, handshake, first):
    assert [time_start(handshake) for _ in range(4)] == [first, handshake, handshake, handshake]


@pytest.mark.parametrize("failures", [0, 1, 2, 3])
def test_hanging_handshake_is_still_retried_quickly_after_an_outage(time_start, failures):
    assert [time_start(60) for _ in range(failures)] == [None] * failures
    assert time_start(0.25) == 0.25
    assert time_start(60, 0.25) == request_times.MIN_SHORT_TIMEOUT + 0.25


@pytest.mark.parametrize(
    ("prefix", "cause", "error"),
    [
        (POST_ERROR_PREFIX, "connect: connection refused", KubeletUnreachable),
        (POST_ERROR_PREFIX, "x509: certificate has expired", Unreachable),
        ("unable to upgrade connection: ", "container not found", PodMissing),
        ("failed to exec in container: ", "cannot exec in a stopped state", PodMissing),
    ],
)
def test_exec_failure_before_any_output_is_classified_by_its_cause(prefix, cause, error):
    status = f'\x03{{"status": "Failure", "message": "{prefix}{cause}"}}'.encode()
    with pytest.raises(Unreachable, match=cause) as failure:
        PodExecStream(CONTAINER, Mock(last_sent_at=0, receive=lambda deadline: [status])).wait_until_started(
            0
        )
    assert failure.type is error
