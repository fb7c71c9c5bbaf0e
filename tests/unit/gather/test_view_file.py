"""The stored view: it comes back whole, and as outside input it is validated and sanitized."""

import json
import math
from dataclasses import asdict, replace

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.hints import DASHBOARD_HINTS, HintStyle
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.measurements.history import GraphMetric, MetricHistory
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.gather.view_file import MAX_VIEW_BYTES, decode_view, encode_view
from tests.support.clusters.filled_views import make_filled_view
from tests.support.clusters.finding_helpers import make_faulty_views


def decode(data):
    return decode_view(data, pytest.fail)


def decode_with(report_loss=pytest.fail, **fields):
    document = json.loads(encode_view(ClusterView("prod", 1.0)))
    document["view"] |= fields
    return decode_view(json.dumps(document).encode(), report_loss)


@pytest.mark.parametrize("alternative", range(3))
def test_every_field_of_a_view_comes_back(alternative):
    """If this fails for a new field, give it a type that ``typed_json`` knows."""
    view = make_filled_view(alternative)
    decoded = decode(encode_view(view))
    assert decoded == view
    assert encode_view(decoded) == encode_view(view)  # also the fields that are not compared


def test_no_text_of_a_view_keeps_its_secret():
    assert b"hunter2" not in encode_view(make_filled_view(text="https://me:hunter2@proxy"))


@pytest.mark.tier("ci")
def test_decoded_view_gives_the_same_findings():
    for view in make_faulty_views():
        assert assess_cluster(decode(encode_view(view))).findings == assess_cluster(view).findings


def test_failed_read_in_the_history_comes_back():
    history = MetricHistory().add_sample(GraphMetric.READ, "node1", 10.0, math.inf)
    assert decode(encode_view(ClusterView("prod", 10.0, history=history))).history == history


def test_value_without_a_declared_type_is_left_out_but_its_age_is_kept():
    view = make_filled_view()
    facts = replace(view.api.value, readings={ApiPart.NODES: Reading(object(), 5.0)})
    decoded = decode(encode_view(replace(view, api=Reading(facts))))
    assert decoded.api.value.readings == {ApiPart.NODES: Reading(None, 5.0)}


def test_hints_and_read_only_belong_to_the_reader():
    stored = encode_view(replace(ClusterView("prod", 1.0), read_only=True, hints=HintStyle(("--ssh", "x"))))
    assert b"--ssh" not in stored and b"read_only" not in stored
    view = decode_with(read_only=True, hints={"cluster_options": ["; reboot"]})
    assert (view.read_only, view.hints) == (False, DASHBOARD_HINTS)


def test_unknown_fields_are_ignored():
    assert decode_with(added_later={"a": [1]}) == ClusterView("prod", 1.0)


def test_missing_part_of_the_api_is_unknown_and_not_absent():
    api = json.loads(encode_view(make_filled_view()))["view"]["api"]
    del api["value"]["machine_set"], api["value"]["nodes"]
    api["value"]["version"] = None
    facts = decode_with([].append, api=api).api.value
    assert facts.version is None
    assert isinstance(facts.machine_set, Unknown) and isinstance(facts.nodes, Unknown)


def test_text_is_sanitized_and_shortened():
    view = decode_with(name="a\x1b[2J\r\u202eb", query_host="x" * 100_000)
    assert view.name == "a\\x1b[2J b" and len(view.query_host) <= 20_000


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"name": 1}, "view.name is not of type str"),
        ({"now": True}, "view.now is not of type float"),
        ({"now": -1.0}, "view.now is not a time"),
        ({"started": "inf"}, "view.started is out of range"),
        ({"started": 1e300}, "view.started is out of range"),
        ({"query_host_count": 1.5}, "view.query_host_count is not of type int"),
        ({"hosts": {}}, "view.hosts is not a list"),
        ({"hosts": [{"name": "a"}]}, "view.hosts.address is missing"),
        ({"probes": [[1]]}, "view.probes does not have 2 items"),
        ({"locations": [0] * 1000}, "view.locations is not an object"),
    ],
)
def test_value_of_the_wrong_type_is_refused_with_its_field(fields, message):
    with pytest.raises(EtcdTuiError, match=message):
        decode_with(**fields)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"members": asdict(Reading(None, 1.0))}, "view.members has a time but no value"),
        ({"api": asdict(Reading(None, 1.0))}, "view.api has a time but no value"),
        ({"profile": {"$unknown": {}}}, "view.profile cannot be unknown"),
    ],
)
def test_invalid_part_is_left_out_with_its_field(fields, message):
    losses = []
    decode_with(losses.append, **fields)
    assert len(losses) == 1 and message in losses[0]


def test_deeply_nested_reading_is_left_out():
    (endpoint,) = json.loads(encode_view(make_filled_view()))["view"]["endpoints"]
    reading, losses = endpoint["metrics"], []
    for _ in range(50):
        reading["value"] = {**reading["value"], "intervals": [[1.0, reading["value"]]]}
    assert decode_with(losses.append, endpoints=[endpoint]).endpoints[0].metrics.value is None
    assert "nested too deeply" in losses[0]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"", "not valid JSON"),
        (b"\xff\xfe\x00", "not valid JSON"),
        (b"[" * 100_000, "not valid JSON"),
        (b"[]", "no format number"),
        (b'{"format": 1}', "view is not an object"),
        (b'{"format": 99, "etcdtui_version": "9.0"}', "written by etcdtui 9.0.*Upgrade etcdtui"),
        (b" " * (MAX_VIEW_BYTES + 1), "is larger than"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_unusable_file_is_refused(data, message):
    with pytest.raises(EtcdTuiError, match=message):
        decode(data)
