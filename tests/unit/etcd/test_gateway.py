"""Incremental HTTP parsing, and the interpretation of recorded responses of etcd's gateway."""

import itertools
import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import EtcdTuiError, UnexpectedOutput
from etcdtui.etcd import gateway_api
from etcdtui.etcd.gateway_api import GatewayError
from etcdtui.etcd.http1 import (
    MAX_BODY_BYTES,
    HttpRequest,
    HttpResponse,
    NoGateway,
    ResponseParser,
    encode_requests,
)
from etcdtui.model.sources.failures import Fault
from tests.support.recorded_output import HOSTILE_STRINGS, RECORDED_VERSIONS, load_recording

HELLO_RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 5\r\n\r\nhello"
NO_CONTENT_RESPONSE = b"HTTP/1.1 204 No Content\r\n\r\n"
EMPTY_BODY_RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
INTERIM_RESPONSES = b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n"
CHUNKED_RESPONSE = (
    b"HTTP/1.1 503 Service Unavailable\r\nTransfer-Encoding: chunked\r\n\r\n"
    b"4;note=x\r\nWiki\r\n6\r\npedia!\r\n0\r\nTrailer: yes\r\n\r\n"
)
STREAM = (
    HELLO_RESPONSE
    + INTERIM_RESPONSES
    + CHUNKED_RESPONSE
    + NO_CONTENT_RESPONSE
    + EMPTY_BODY_RESPONSE
    + HELLO_RESPONSE
)


def parse_single_response(raw: bytes) -> HttpResponse:
    parser = ResponseParser()
    responses = parser.feed(raw)
    responses += parser.feed_eof() if not responses else []
    (response,) = responses
    return response


def load_response(version: str, case: str) -> HttpResponse:
    return parse_single_response(load_recording("gateway", version, case).raw)


def split_at(data: bytes, offsets: list[int]) -> list[bytes]:
    edges = [0, *sorted(offset % (len(data) + 1) for offset in offsets), len(data)]
    return [data[a:b] for a, b in itertools.pairwise(edges)]


def test_pipelined_requests_are_encoded_back_to_back():
    data = encode_requests(
        [HttpRequest("GET", "/version"), HttpRequest("POST", "/v3/x", b"{}")], "10.0.0.1:2379"
    )
    assert data.count(b"Host: 10.0.0.1:2379\r\n") == 2
    assert data.endswith(b"Content-Length: 2\r\n\r\n{}")
    assert data.startswith(b"GET /version HTTP/1.1\r\n")


def test_request_has_no_accept_header():
    """With that header, etcd logs "ignoring common name in gRPC-gateway proxy request" each time."""
    assert (
        b"accept"
        not in encode_requests(
            [gateway_api.make_status_request(), gateway_api.make_version_request()], "h"
        ).lower()
    )


def test_request_path_with_a_line_break_is_rejected():
    with pytest.raises(ValueError, match="line break"):
        encode_requests([HttpRequest("GET", "/x HTTP/1.1\r\nEvil: yes")], "h")


def test_pipelined_responses_are_parsed_in_order():
    parser = ResponseParser()
    responses = parser.feed(STREAM)
    assert [r.status for r in responses] == [200, 503, 204, 200, 200]
    assert [r.body for r in responses] == [b"hello", b"Wikipedia!", b"", b"", b"hello"]
    assert parser.is_idle and parser.response_count == 5 and not parser.closing


@given(st.lists(st.integers(min_value=0, max_value=10_000), max_size=40))
def test_responses_are_the_same_however_the_stream_is_split(positions):
    parser = ResponseParser()
    responses = [response for piece in split_at(STREAM, positions) for response in parser.feed(piece)]
    assert responses == ResponseParser().feed(STREAM)


@given(st.lists(st.integers(min_value=0, max_value=10_000), max_size=20))
def test_response_is_delivered_even_if_garbage_follows_it(positions):
    parser = ResponseParser()
    responses: list[HttpResponse] = []
    with pytest.raises(UnexpectedOutput):
        for piece in [*split_at(HELLO_RESPONSE + b"garbage here", positions), b"."]:
            responses += parser.feed(piece)
    assert [r.body for r in responses] == [b"hello"]


@given(
    st.binary(max_size=400), st.sampled_from([b"", b"HTTP/1.1 ", b"HTTP/1.1 200 OK\r\n", HELLO_RESPONSE[:60]])
)
def test_response_parser_raises_only_etcdtui_errors_on_arbitrary_bytes(data, before):
    parser = ResponseParser()
    try:
        parser.feed(before + data)
        parser.feed_eof()
    except EtcdTuiError:
        assert parser.failure is not None


def test_http2_frame_is_recognized_as_a_missing_gateway():
    with pytest.raises(NoGateway):
        ResponseParser().feed(b"\x00\x00\x06\x04\x00\x00\x00\x00\x00\x00\x05\x00\x00@\x00")


@pytest.mark.parametrize(
    "raw",
    [
        b"HTTP/1.1 200 OK\r\nContent-Length: -5\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nabc\r\n",
        b"HTTP/1.1 200 OK\r\nno colon\r\n\r\n",
        b"HTTP/1.1 2 Odd\r\n\r\n",
        b"HTTP/1.1 101 Switching Protocols\r\n\r\n",
        b"HTTP/1.1 200 OK\r\n" + b"X: y\r\n" * 20_000,
    ],
)
def test_malformed_http_response_is_rejected(raw):
    with pytest.raises(UnexpectedOutput):
        ResponseParser().feed(raw)


def test_body_without_content_length_ends_when_the_connection_closes():
    parser = ResponseParser()
    assert parser.feed(b"HTTP/1.1 200 OK\r\n\r\nall of ") == []
    assert parser.feed(b"it") == []
    assert [r.body for r in parser.feed_eof()] == [b"all of it"] and parser.closing


def test_response_that_announces_the_end_of_the_connection_is_noted():
    parser = ResponseParser()
    assert parser.feed(HELLO_RESPONSE.replace(b"Content-Type: text/plain", b"Connection: close"))
    assert parser.closing and parser.feed_eof() == []


def test_body_beyond_the_limit_is_rejected():
    parser = ResponseParser()
    parser.feed(b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n")
    with pytest.raises(UnexpectedOutput, match="longer than 32 MiB"):
        parser.feed(bytes(MAX_BODY_BYTES + 1))


def test_truncated_response_raises_an_error():
    parser = ResponseParser()
    parser.feed(HELLO_RESPONSE[:-1])
    with pytest.raises(UnexpectedOutput, match="middle"):
        parser.feed_eof()


@pytest.mark.parametrize("version", RECORDED_VERSIONS)
class TestRecordedResponses:
    def test_status_of_a_healthy_member_is_parsed(self, version):
        status = gateway_api.parse_status(load_response(version, "status"))
        assert status.version == version and status.revision == 21
        assert status.leader_id and status.raft_term == 2
        assert 0 < status.db_in_use <= status.db_size
        assert status.raft_applied <= status.raft_index
        assert not status.learner and status.errors == () and status.quota is None

    def test_status_has_no_leader_without_quorum(self, version):
        status = gateway_api.parse_status(load_response(version, "status-no-quorum"))
        assert status.leader_id == 0 and not status.is_leader
        assert status.errors == ("etcdserver: no leader",) and status.alarms == ()

    def test_status_includes_an_active_alarm(self, version):
        status = gateway_api.parse_status(load_response(version, "status-nospace"))
        assert status.alarms == ("NOSPACE",) and status.is_leader

    def test_status_identifies_a_learner(self, version):
        assert gateway_api.parse_status(load_response(version, "status-learner")).learner

    def test_member_list_is_parsed_with_and_without_quorum(self, version):
        listed = gateway_api.parse_member_list(load_response(version, "member-list"))
        assert sorted(member.name for member in listed.members) == ["m1", "m2", "m3"]
        assert listed.reported_by == gateway_api.parse_status(load_response(version, "status")).member_id
        assert all(len(member.client_urls) == 1 and member.id > 0 for member in listed.members)
        assert (
            len(gateway_api.parse_member_list(load_response(version, "member-list-no-quorum")).members) == 3
        )

    def test_unstarted_learner_is_listed_but_is_not_a_voter(self, version):
        listed = gateway_api.parse_member_list(load_response(version, "member-list-unstarted-learner"))
        (new,) = [member for member in listed.members if not member.started]
        assert new.learner and new.client_urls == () and len(listed.voters) == 3

    def test_successful_read_responses_raise_no_error(self, version):
        gateway_api.check_read_response(load_response(version, "read"))
        gateway_api.check_read_response(load_response(version, "read-serializable"))
        gateway_api.check_read_response(load_response(version, "read-serializable-no-quorum"))

    def test_linearizable_read_fails_without_quorum(self, version):
        with pytest.raises(GatewayError) as caught:
            gateway_api.check_read_response(load_response(version, "read-no-quorum"))
        assert caught.value.fault in (Fault.NO_QUORUM_READ, Fault.NO_LEADER)

    def test_linearizable_read_fails_on_a_learner(self, version):
        with pytest.raises(GatewayError, match="learner"):
            gateway_api.check_read_response(load_response(version, "read-learner"))

    def test_metrics_response_yields_the_metrics_page(self, version):
        assert b"etcd_disk_wal_fsync" in gateway_api.parse_metrics(load_response(version, "metrics"))

    def test_response_to_an_unknown_path_is_reported_as_a_missing_gateway(self, version):
        for case in ("unknown-path", "hashkv"):
            with pytest.raises(NoGateway):
                gateway_api.parse_status(load_response(version, case))

    def test_gateway_error_keeps_the_message_and_code_from_etcd(self, version):
        with pytest.raises(GatewayError, match="database space exceeded") as caught:
            gateway_api.parse_status(load_response(version, "put-nospace"))
        assert (caught.value.status, caught.value.code) == (429, 8)
        with pytest.raises(GatewayError, match="future revision"):
            gateway_api.check_read_response(load_response(version, "error-compacted"))


PARSERS = (gateway_api.parse_status, gateway_api.parse_member_list, gateway_api.check_read_response)
JSON_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=20),
    lambda inner: (
        st.lists(inner, max_size=4)
        | st.dictionaries(
            st.sampled_from(
                [
                    "header",
                    "members",
                    "ID",
                    "alarms",
                    "memberID",
                    "version",
                    "error",
                    "code",
                    "errors",
                    "health",
                ]
            )
            | st.text(max_size=8),
            inner,
            max_size=6,
        )
    ),
    max_leaves=20,
)


@given(JSON_VALUES, st.sampled_from([200, 400, 403, 404, 503]), st.sampled_from(PARSERS))
def test_parsers_raise_only_etcdtui_errors_on_arbitrary_json(value, status, parser):
    try:
        parser(HttpResponse(status, (), json.dumps(value).encode()))
    except EtcdTuiError as exc:
        assert str(exc)


@pytest.mark.parametrize("parser", PARSERS)
@pytest.mark.parametrize("text", [*HOSTILE_STRINGS, "[" * 100_000, '{"header":' + "9" * 5000 + "}"])
def test_hostile_response_body_gives_a_short_sanitized_error(parser, text):
    for status in (200, 500):
        with pytest.raises(EtcdTuiError) as caught:
            parser(HttpResponse(status, (), text.encode()))
        assert "\x1b" not in str(caught.value) and len(str(caught.value)) < 500


def test_unusual_member_name_and_the_largest_id_are_parsed_unchanged():
    name = "n" * 4096 + "\x1b[2J[red]"
    body = {"header": {"cluster_id": "1"}, "members": [{"ID": "18446744073709551615", "name": name}]}
    (member,) = gateway_api.parse_member_list(HttpResponse(200, (), json.dumps(body).encode())).members
    assert member.name == name and member.hex_id == "f" * 16


def test_permission_denied_counts_as_a_successful_read_probe():
    gateway_api.check_read_response(
        HttpResponse(403, (), b'{"error":"etcdserver: permission denied","code":7}')
    )


def test_reported_quota_is_used_on_etcd_3_6_6_but_ignored_on_3_6_2():
    for version, quota in (("3.6.6", 8589934592), ("3.6.2", None)):
        body = {"header": {"member_id": "5"}, "version": version, "dbSizeQuota": "8589934592"}
        assert gateway_api.parse_status(HttpResponse(200, (), json.dumps(body).encode())).quota == quota
