"""Parallel calls end as a value, a failure or a timeout, and a defect never reads as a missing response."""

import errno
import socket
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.errors import InternalError, NameNotResolved, Unreachable
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.openshift.paths import Layout
from etcdtui.parallel import BackgroundCall, Failure, Timeout, Value, call_for_each
from etcdtui.procedures.doctor.checkup import CheckTask
from etcdtui.procedures.doctor.results import DoctorCode, Topic
from etcdtui.procedures.engine.locking import locks
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.restore.surveying import survey, survey_data
from etcdtui.remote.ssh import connection
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.runtime import THREADED_RUNTIME
from tests.support.clusters.views import make_healthy_view
from tests.support.waiting import WAIT_TIMEOUT


@pytest.fixture
def release():
    """Return an event that blocked calls wait for. It is set when the test ends."""
    event = threading.Event()
    yield event
    event.set()


def make_defective_cluster():
    """Return a healthy cluster on which every request to a host raises KeyError."""
    defect = Mock(side_effect=KeyError("defect"))
    return SimpleNamespace(
        runtime=THREADED_RUNTIME,
        view=make_healthy_view,
        runner=defect,
        get_layout=lambda host: Layout(),
        probe_member=defect,
    )


def test_calls_run_at_the_same_time_and_return_in_key_order():
    barrier = threading.Barrier(3)

    def double(number):
        barrier.wait(WAIT_TIMEOUT)
        return 2 * number

    outcomes = call_for_each("doubling", double, [3, 1, 2])
    assert list(outcomes.items()) == [(3, Value(6)), (1, Value(2)), (2, Value(4))]


def test_call_runs_in_a_daemon_thread():
    assert BackgroundCall("testing", lambda: threading.current_thread().daemon).wait() == Value(True)


def test_expected_error_is_returned_as_a_failure_and_not_logged(caplog):
    error = Unreachable("m1 is gone.")
    assert BackgroundCall("testing", Mock(side_effect=error)).wait() == Failure(error)
    assert not caplog.records


@pytest.mark.parametrize(
    "defect",
    [
        pytest.param(error_type("secret"), marks=pytest.mark.logs_exception(error_type.__name__))
        for error_type in (KeyError, ValueError, SystemExit)
    ],
    ids=lambda defect: type(defect).__name__,
)
def test_unexpected_exception_is_logged_and_reported_without_its_text(defect):
    outcome = BackgroundCall("testing", Mock(side_effect=defect), WAIT_TIMEOUT).wait()
    assert isinstance(outcome.error, InternalError) and outcome.error.defect is defect
    assert type(defect).__name__ in outcome.error.message and "secret" not in str(outcome.error)


def test_calls_that_are_running_at_the_deadline_time_out(release):
    outcomes = call_for_each("testing", lambda key: release.wait(), "ab", timeout=0)
    assert outcomes == {"a": Timeout(), "b": Timeout()}


def test_call_that_finishes_late_still_notifies_its_callback(release):
    notified = threading.Event()
    call = BackgroundCall("testing", release.wait, 0, lambda outcome: notified.set())
    assert call.wait() == Timeout() and call.is_running
    release.set()
    assert notified.wait(WAIT_TIMEOUT)


def test_callback_receives_the_outcome_before_wait_returns():
    received = []
    call = BackgroundCall("testing", lambda: 7, on_finished=received.append)
    assert [call.wait()] == received == [Value(7)]
    assert not call.is_running


@pytest.mark.logs_exception("KeyError")
def test_exception_in_the_callback_is_logged_and_the_call_still_returns_its_value():
    assert BackgroundCall("testing", lambda: 7, WAIT_TIMEOUT, Mock(side_effect=KeyError)).wait() == Value(7)


@pytest.mark.logs_exception("KeyError")
def test_lock_does_not_count_as_released_if_releasing_it_raises_an_unexpected_exception():
    run = Mock(id="run", entries=[JournalEntry("run", 0.0, "lock", facts={"hosts": ["m1"]})])
    failures = locks.release_leftover_locks(run, make_defective_cluster())
    assert "KeyError" in failures["m1"]


@pytest.mark.logs_exception("KeyError")
def test_member_probe_that_raises_an_unexpected_exception_is_reported_and_yields_no_result():
    errors = []
    view = diagnose_members(make_defective_cluster(), extra_ids=[0xA1], on_error=errors.append)
    assert not view.probes
    assert [type(error) for error in errors] == [InternalError]


@pytest.mark.logs_exception("KeyError")
def test_host_scan_reports_an_unexpected_exception_and_marks_every_host_as_finished():
    progress = []
    result = survey.survey_hosts(make_defective_cluster(), progress.append)
    assert len(result.reports) == 3 and all("KeyError" in reason for reason in result.reports.values())
    assert {entry.host for entry in progress if entry.finished and entry.failed} == set(result.reports)


@pytest.mark.logs_exception("KeyError")
def test_member_data_counts_as_unreadable_not_missing_after_an_unexpected_exception():
    cluster = make_defective_cluster()
    cluster.view = lambda: make_healthy_view(endpoints=())
    cluster.probe_member = Mock(side_effect=Unreachable("There is no host."))
    _, survivors = survey_data.find_survivors(cluster)
    assert len(survivors) == 3
    for survivor in survivors:
        assert survivor.unreadable and not survivor.has_no_data and "KeyError" in survivor.error


@pytest.mark.logs_exception("KeyError")
def test_doctor_reraises_an_unexpected_exception_of_a_check_instead_of_reporting_no_answer():
    with pytest.raises(KeyError):
        CheckTask(Topic.STORE, Mock(side_effect=KeyError)).wait()


@pytest.mark.parametrize(
    ("raised", "expected"),
    [
        (socket.gaierror(-2, "Name or service not known"), NameNotResolved),
        pytest.param(KeyError(), InternalError, marks=pytest.mark.logs_exception("KeyError")),
    ],
    ids=["unknown name", "defect"],
)
def test_resolver_that_fails_is_not_reported_as_a_timeout(monkeypatch, raised, expected):
    monkeypatch.setattr(socket, "getaddrinfo", Mock(side_effect=raised))
    with pytest.raises(expected):
        connection._resolve_addresses(SshTarget("m1", "m1.invalid"), WAIT_TIMEOUT)


def test_operating_system_timeout_is_reported_as_no_answer_instead_of_as_a_bug():
    def time_out():
        raise OSError(errno.ETIMEDOUT, "Connection timed out")

    (result,) = CheckTask(Topic.API, time_out).wait()
    assert result.code is DoctorCode.NO_ANSWER
