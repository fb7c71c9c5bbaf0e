"""Parsing etcdctl's output, and finding the cause of a failure in standard error."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import EtcdTuiError, UnexpectedOutput
from etcdtui.etcd import etcdctl_output
from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.etcd.stderr_causes import find_cause, find_last_error_line
from etcdtui.model.sources.failures import Fault
from tests.support.recorded_output import HOSTILE_STRINGS, RECORDED_VERSIONS, load_recording

PARSERS = (
    etcdctl_output.parse_member_list,
    etcdctl_output.parse_endpoint_statuses,
    etcdctl_output.parse_endpoint_health,
    etcdctl_output.parse_endpoint_hashes,
    etcdctl_output.parse_alarm_list,
)


@pytest.mark.parametrize("version", RECORDED_VERSIONS)
class TestRecordedOutput:
    def test_member_list_includes_voters_learners_and_unstarted_members(self, version):
        listed = etcdctl_output.parse_member_list(load_recording("member-list", version, "three").stdout)
        assert sorted(member.name for member in listed.members) == ["m1", "m2", "m3"]
        assert all(member.id > 1 << 53 or member.id > 0 for member in listed.members)
        learner = etcdctl_output.parse_member_list(load_recording("member-list", version, "learner").stdout)
        assert [member.name for member in learner.members if member.learner] == ["m4"]
        new = etcdctl_output.parse_member_list(
            load_recording("member-list", version, "unstarted-learner").stdout
        )
        assert [member.learner for member in new.members if not member.started] == [True]

    def test_endpoint_status_lists_three_members_with_a_single_leader(self, version):
        statuses = etcdctl_output.parse_endpoint_statuses(
            load_recording("endpoint-status", version, "three").stdout
        )
        assert len(statuses) == 3 and all(url.startswith("https://127") for url in statuses)
        assert sum(status.is_leader for status in statuses.values()) == 1
        assert {status.version for status in statuses.values()} == {version}

    def test_endpoint_status_omits_a_member_that_is_down(self, version):
        run = load_recording("endpoint-status", version, "one-down")
        assert run.status == 1 and len(etcdctl_output.parse_endpoint_statuses(run.stdout)) == 2

    def test_endpoint_status_has_no_leader_without_quorum(self, version):
        run = load_recording("endpoint-status", version, "no-quorum")
        (status,) = etcdctl_output.parse_endpoint_statuses(run.stdout).values()
        assert run.status == 0 and status.leader_id == 0

    def test_endpoint_health_lists_healthy_members_sorted_by_endpoint(self, version):
        health = etcdctl_output.parse_endpoint_health(
            load_recording("endpoint-health", version, "three").stdout
        )
        assert [entry.healthy for entry in health] == [True] * 3
        assert all(entry.took is not None and 0 < entry.took < 5 for entry in health)
        assert [entry.endpoint for entry in health] == sorted(entry.endpoint for entry in health)

    def test_endpoint_health_reports_a_timeout_for_a_member_that_is_down(self, version):
        health = etcdctl_output.parse_endpoint_health(
            load_recording("endpoint-health", version, "one-down").stdout
        )
        (down,) = [entry for entry in health if not entry.healthy]
        assert down.error == "context deadline exceeded" and down.took is not None and down.took >= 5

    def test_endpoint_health_is_unhealthy_without_quorum(self, version):
        (entry,) = etcdctl_output.parse_endpoint_health(
            load_recording("endpoint-health", version, "no-quorum").stdout
        )
        assert not entry.healthy

    def test_endpoint_hashes_of_consistent_members_are_equal(self, version):
        hashes = etcdctl_output.parse_endpoint_hashes(
            load_recording("endpoint-hashkv", version, "three").stdout
        )
        assert len(hashes) == 3 and len({entry.hash for entry in hashes}) == 1 and hashes[0].revision == 21

    def test_alarm_list_is_empty_or_contains_the_active_alarm(self, version):
        assert etcdctl_output.parse_alarm_list(load_recording("alarm-list", version, "none").stdout) == ()
        (alarm,) = etcdctl_output.parse_alarm_list(load_recording("alarm-list", version, "nospace").stdout)
        assert alarm.kind == "NOSPACE"

    @pytest.mark.parametrize(
        ("case", "fault", "expected"),
        [
            ("wrong-ca", Fault.TLS, "not signed by the configured CA"),
            ("foreign-client", Fault.TLS, "does not accept our client certificate"),
            ("expired-client", Fault.TLS, "client certificate"),
            ("missing-file", Fault.TLS, "file"),
            ("wrong-key", Fault.TLS, "file"),
            ("expired-server", Fault.TLS, "expired"),
            ("other-address", Fault.TLS, "another name or address"),
        ],
    )
    def test_cause_of_a_tls_failure_is_found_in_etcdctl_stderr(self, version, case, fault, expected):
        problem = find_cause(load_recording("tls", version, case).stderr)
        assert problem is not None
        if version.startswith("3.4") and case in ("foreign-client", "expired-client"):
            # etcdctl 3.4 reports only a closed connection.
            assert problem.fault is Fault.DROPPED and "certificate" in problem.hint
        else:
            assert problem.fault is fault and expected in problem.message

    def test_refused_connection_is_recognized_in_etcdctl_stderr(self, version):
        problem = find_cause(load_recording("refused", version, "status").stderr)
        assert problem is not None and problem.fault is Fault.REFUSED


@pytest.mark.parametrize(
    ("case", "fault", "expected"),
    [
        ("wrong-ca", Fault.TLS, "not signed by the configured CA"),
        ("foreign-client", Fault.TLS, "does not accept our client certificate"),
        ("expired-client", Fault.TLS, "does not accept our client certificate"),
        ("expired-server", Fault.TLS, "expired"),
        ("other-address", Fault.TLS, "another name or address"),
        ("missing-file", Fault.TLS, "file on the host cannot be used"),
        ("wrong-key", Fault.TLS, "file on the host cannot be used"),
        ("no-tls", Fault.TLS, "does not speak TLS"),
        ("refused", Fault.REFUSED, "nothing is listening there"),
    ],
)
def test_cause_of_a_failed_connection_is_found_in_openssl_stderr(case, fault, expected):
    problem = find_cause(load_recording("openssl", "3.5.1", case).stderr)
    assert problem is not None and problem.fault is fault and expected in problem.message
    assert "error:0" not in problem.message


@pytest.mark.parametrize("quote", ['"', r"\""], ids=["plain", "escaped"])
@pytest.mark.parametrize("dialing", ["Error while dialing", "Error while dialing:"])
def test_nested_grpc_error_is_reduced_to_its_innermost_reason(quote, dialing):
    reason = "dial tcp 10.0.0.1:2379: connect: connection refused"
    problem = find_cause(
        "rpc error: code = DeadlineExceeded desc = latest balancer error: last connection error: "
        f"connection error: desc = {quote}transport: {dialing} {reason}{quote}"
    )
    assert problem is not None and problem.message == f"nothing is listening there ({reason})"


def test_successful_handshake_reports_no_problem():
    assert find_cause(load_recording("openssl", "3.5.1", "good").stderr) is None


@pytest.mark.parametrize(
    ("stderr", "fault"),
    [
        ("sudo: a password is required", Fault.LOGIN),
        ("sudo: no tty present and no askpass program specified", Fault.LOGIN),
        ("core is not in the sudoers file.  This incident will be reported.", Fault.LOGIN),
        ("Sorry, user core may not run sudo on masternode1.", Fault.LOGIN),
        ("sudo: openssl: command not found", Fault.NO_TOOLS),
        ("bash: line 1: openssl: command not found", Fault.NO_TOOLS),
        ("sh: 1: etcdctl: not found", Fault.NO_TOOLS),
        ("env: 'etcdctl': No such file or directory", Fault.NO_TOOLS),
        ("env: ‘etcdctl’: No such file or directory", Fault.NO_TOOLS),
        ("connect:errno=113", Fault.UNREACHABLE),
        ("connect: No route to host\nconnect:errno=113", Fault.UNREACHABLE),
        (
            "40AB:error:10080002:BIO routines:BIO_lookup_ex:system lib:Name or service not known",
            Fault.UNREACHABLE,
        ),
        ("connect:errno=110", Fault.SILENT),
        ("read:errno=104", Fault.DROPPED),
        ("Error: etcdserver: no leader", Fault.NO_LEADER),
        ("Error: etcdserver: request timed out", Fault.NO_QUORUM_READ),
        ("Error: context deadline exceeded", Fault.NO_QUORUM_READ),
        ("etcdctl: error:xx:tlsv13 alert certificate required:SSL alert number 116", Fault.TLS),
    ],
)
def test_known_error_messages_map_to_their_faults(stderr, fault):
    problem = find_cause(stderr)
    assert problem is not None and problem.fault is fault and "\n" not in problem.message


def test_certificate_error_takes_precedence_over_the_timeout_it_causes():
    stderr = (
        'Error: context deadline exceeded\n{"level":"warn","error":"x509: certificate has expired"}\n{odd'
    )
    problem = find_cause(stderr)
    assert problem is not None and problem.fault is Fault.TLS


@given(st.text(max_size=300))
def test_find_cause_accepts_arbitrary_text(stderr):
    problem = find_cause(stderr)
    assert problem is None or problem.message
    assert len(find_last_error_line(stderr)) <= 200


@pytest.mark.parametrize("stderr", HOSTILE_STRINGS)
def test_cause_message_is_sanitized_and_truncated(stderr):
    problem = find_cause(f"{stderr} connection refused")
    assert problem is not None and "\x1b" not in problem.message and len(problem.message) < 300


@given(st.text(max_size=200), st.sampled_from(PARSERS))
def test_parsers_raise_only_etcdtui_errors_on_arbitrary_text(text, parser):
    try:
        parser(text)
    except EtcdTuiError as exc:
        assert str(exc)


@pytest.mark.parametrize("parser", PARSERS)
@pytest.mark.parametrize(
    "text", ["", "null", "3", "[]", "[null]", '[{"Endpoint":3}]', "{}", *HOSTILE_STRINGS]
)
def test_empty_or_malformed_output_is_rejected_or_parsed_as_empty(parser, text):
    try:
        parsed = parser(text)
    except UnexpectedOutput:
        return
    assert not parsed


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("5.2ms", 0.0052),
        ("812.335µs", 0.000812335),
        ("1m2.5s", 62.5),
        ("2h0m0s", 7200.0),
        ("15ns", 15e-9),
        ("5.004868446s", 5.004868446),
        ("", None),
        ("5", None),
        ("fast", None),
        ("5s and more", None),
    ],
)
def test_go_duration_is_parsed_to_seconds_or_none_if_invalid(text, seconds):
    assert parse_go_duration(text) == (None if seconds is None else pytest.approx(seconds, abs=1e-6))
