"""The etcdctl client sends the built commands unchanged, and reports every failure in the same way."""

import json
from unittest.mock import Mock

import pytest

from etcdtui.errors import TimedOut, UnexpectedOutput
from etcdtui.etcd import commands
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.sources.failures import Fault
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed, choose_run_timeout
from etcdtui.remote.runner import CommandResult

URL = "https://192.0.2.1:2379"
ACCESS = ClientAccess(container="0123")
STATUS_OUTPUT = json.dumps(
    [{"Endpoint": URL, "Status": {"header": {"member_id": 1, "revision": 7}, "version": "3.5.21"}}]
)
REQUESTS = {
    "members": (lambda client: client.list_members(URL), commands.make_member_list_command(ACCESS, [URL])),
    "alarms": (lambda client: client.list_alarms(URL), commands.make_alarm_list_command(ACCESS, [URL])),
    "status": (lambda client: client.read_status(URL), commands.make_endpoint_status_command(ACCESS, [URL])),
    "hash": (
        lambda client: client.read_key_hash(URL, 7),
        commands.make_endpoint_hashkv_command(ACCESS, 7, [URL]),
    ),
    "get": (
        lambda client: client.request_json("read a key", "get", "a", url=URL, command_timeout="10s"),
        commands.make_etcdctl_command(ACCESS, "get", "a", endpoints=[URL], json=True, timeout="10s"),
    ),
}
for_each_request = pytest.mark.parametrize(("send", "argv"), REQUESTS.values(), ids=REQUESTS)


def make_client(status=0, stdout="", stderr="", timeout=None):
    """Return a client on m1 whose commands all have this result."""
    runner = Mock(host="m1")
    runner.run.return_value = CommandResult((), status, stdout.encode(), stderr.encode())
    return EtcdctlClient(runner, ACCESS, timeout)


@for_each_request
def test_request_sends_the_built_command_and_raises_if_etcdctl_fails(send, argv):
    client = make_client(1, stdout="{}", stderr="Error: etcdserver: too many requests")
    with pytest.raises(EtcdctlFailed, match="too many requests"):
        send(client)
    client.runner.run.assert_called_once_with(argv, timeout=20.0)


@for_each_request
def test_request_with_unreadable_output_raises_instead_of_returning_nothing(send, argv):
    with pytest.raises(UnexpectedOutput):
        send(make_client(stdout="not JSON"))


def test_error_of_the_runner_passes_through_unchanged():
    client = make_client()
    client.runner.run.side_effect = TimedOut("m1 does not answer.")
    with pytest.raises(TimedOut):
        client.list_members(URL)


@pytest.mark.parametrize(
    ("stderr", "reason", "fault"),
    [
        (
            "etcdserver: no leader\nError: context deadline exceeded",
            "the member has no leader",
            Fault.NO_LEADER,
        ),
        ("Welcome\nError: database space exceeded.", "database space exceeded", None),
        ("", "exit code 3", None),
    ],
    ids=["known cause", "last line", "no output"],
)
def test_failure_names_the_host_the_action_and_the_reason(stderr, reason, fault):
    with pytest.raises(EtcdctlFailed) as raised:
        make_client(3, stderr=stderr).run("write the test key", ("etcdctl",))
    error = raised.value
    assert error.message == f"etcdctl on m1 failed to write the test key ({reason})."
    assert (error.status, error.cause and error.cause.fault) == (3, fault)
    assert not error.is_revision_compacted


def test_failure_at_a_compacted_revision_is_recognised():
    with pytest.raises(EtcdctlFailed) as raised:
        make_client(1, stderr="mvcc: required revision has been compacted").read_key_hash(URL, 7)
    assert raised.value.is_revision_compacted


def test_endpoint_status_from_a_failed_command_is_used_only_if_the_exit_code_is_ignored():
    client = make_client(1, STATUS_OUTPUT)
    assert client.read_status(URL, ignore_exit_code=True).revision == 7
    with pytest.raises(EtcdctlFailed):
        client.read_status(URL)


def test_output_without_the_requested_endpoint_is_a_failure_even_if_etcdctl_succeeds():
    with pytest.raises(EtcdctlFailed):
        make_client(stdout=STATUS_OUTPUT).read_status("https://192.0.2.2:2379")
    with pytest.raises(EtcdctlFailed):
        make_client(stdout="[]").read_key_hash(URL, 7)


def test_unchecked_command_that_fails_returns_its_output():
    assert make_client(1, "answer").run_unchecked(("etcdctl",)).stdout_text() == "answer"


@pytest.mark.parametrize(
    ("command_timeout", "seconds"), [(None, 20.0), ("2s", 20.0), ("10s", 20.0), ("15s", 25.0), ("20s", 30.0)]
)
def test_runner_waits_longer_than_the_command_timeout_of_etcdctl(command_timeout, seconds):
    argv = commands.make_etcdctl_command(ACCESS, "get", "a", timeout=command_timeout)
    assert choose_run_timeout(argv) == seconds


def test_timeout_set_on_the_client_overrides_the_one_derived_from_the_command():
    client = make_client(timeout=8.0)
    client.run_unchecked(("etcdctl",))
    client.runner.run.assert_called_once_with(("etcdctl",), timeout=8.0)
