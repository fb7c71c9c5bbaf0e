"""Views of earlier releases keep their meaning while the model changes."""

import gzip
import json
from dataclasses import dataclass
from functools import partial, reduce
from operator import getitem
from pathlib import Path

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.view import EndpointTransport, EndpointView
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.monitoring.gather.typed_json import NOT_SAVED, JsonReader, list_fields
from etcdtui.monitoring.gather.view_file import VIEW_FILE
from etcdtui.monitoring.gather.view_migration import CHANGES_BY_FORMAT, FORMAT, Added, Renamed, upgrade_json
from etcdtui.monitoring.saved.loading import load_saved_cluster
from tests.support.clusters.filled_views import describe_stored_types

DATA = Path(__file__).parents[2] / "data/gather"
CONCLUSIONS = {
    f"{path.parent.name}/{name}": expected
    for path in sorted(DATA.glob("*/conclusions.json"))
    for name, expected in json.loads(path.read_text()).items()
}
RELEASED_TYPES = {
    path.parent.name: json.loads(path.read_text()) for path in sorted(DATA.glob("*/types.json"))
}
OPEN_FORMAT = max(released["format"] for released in RELEASED_TYPES.values()) + 1
CORRUPT = "0.5.0/database-corrupt"


def read_released(name):
    return gzip.decompress((DATA / f"{name}.json.gz").read_bytes()).decode()


@pytest.fixture
def open_view(tmp_path):
    def open_text(text):
        (tmp_path / VIEW_FILE).parent.mkdir(exist_ok=True)
        (tmp_path / VIEW_FILE).write_text(text)
        return load_saved_cluster([tmp_path]).view

    return open_text


def conclude(view):
    assessment = assess_cluster(view)
    return {
        "verdict": assessment.health.level.json_value,
        "headline": assessment.headline[0],
        "causes": {problem.node.name: problem.cause for problem in assessment.problems},
    }


def add_changes(monkeypatch, *changes):
    monkeypatch.setitem(CHANGES_BY_FORMAT, FORMAT, (*CHANGES_BY_FORMAT[FORMAT], *changes))


@pytest.mark.parametrize("name", CONCLUSIONS)
def test_released_view_opens_whole_with_its_verdict_and_causes(open_view, name):
    view = open_view(read_released(name))
    assert view.origin.problems == ()
    assert conclude(view) == CONCLUSIONS[name]


@pytest.mark.parametrize("release", RELEASED_TYPES)
def test_every_change_to_a_stored_type_has_its_migration(release):
    released = RELEASED_TYPES[release]
    upgrade = partial(upgrade_json, released["format"])
    missing = []
    for owner, current in describe_stored_types().items():
        if (old := released["types"].get(owner.__name__)) is None:
            continue  # only in fields that were added
        label = owner.__name__
        if isinstance(old, list):
            gone = {upgrade(owner, value) for value in old} - {None, *current}
        else:
            fields = upgrade(owner, {name: set(kind.split(" | ")) for name, kind in old.items()})
            gone = fields.keys() - current.keys()
            for name, kind in current.items():
                if name not in fields:
                    missing.append(f"Added({label}, {name!r})")
                elif isinstance(fields[name], set) and not fields[name] <= set(kind.split(" | ")):
                    missing.append(f"Removed and Added({label}, {name!r}), whose type has changed")
        missing += [f"Renamed or Removed({label}, {name!r})" for name in gone]
    assert not missing, (
        f"Earlier formats are released, so add to format {OPEN_FORMAT} in "
        f"monitoring/gather/view_migration.py: {'; '.join(missing)}"
    )


def test_old_value_of_each_added_field_fits_its_type():
    for owner, current in describe_stored_types().items():
        added = upgrade_json(1, owner, {})
        for name, value in added.items():
            if value is NOT_SAVED:
                can_be_unknown = "Unknown" in current[name].split(" | ") or current[name].startswith(
                    "Reading["
                )
                assert can_be_unknown, f"Let {owner.__name__}.{name} be Unknown, or declare its old value."
            else:
                reader = JsonReader(partial(upgrade_json, 1), {})
                reader.read(value, list_fields(owner)[name], (owner.__name__, name))
                assert reader.losses == []


def test_renamed_field_and_enum_value_each_need_one_line(open_view, monkeypatch):
    text = read_released(CORRUPT)
    expected = open_view(text)
    add_changes(
        monkeypatch, Renamed(EndpointView, "way", "transport"), Renamed(EndpointTransport, "tube", "pipe")
    )
    assert '"transport":"pipe"' in text
    assert open_view(text.replace('"transport":"pipe"', '"way":"tube"')) == expected


def test_added_fact_is_unknown_and_not_its_default(monkeypatch):
    @dataclass
    class Facts:
        has_swap: bool | Unknown = False

    add_changes(monkeypatch, Added(Facts, "has_swap"))
    reader = JsonReader(partial(upgrade_json, 1), {})
    assert reader.read({}, Facts, ()).has_swap.reason is UnknownReason.NOT_SAVED
    assert reader.losses == []


def put_unknown_value(name, path):
    document = json.loads(read_released(name))
    reduce(getitem, path[:-1], document["view"])[path[-1]] = "from-a-later-release"
    return json.dumps(document)


@pytest.mark.parametrize(
    "path",
    [
        ("endpoints", 0, "transport"),
        ("endpoints", 0, "metrics"),
        ("hosts", 0, "access_method"),
        ("hosts", 0, "link"),
        ("locations", 0, "location", "kind"),
        ("api", "value", "pods"),
        ("probes", 1, 1, "attempts", 0, "port"),
        ("network", "peer_ports"),
        ("api_caches",),
    ],
    ids=str,
)
def test_unknown_value_is_named_and_the_cause_stays(open_view, path):
    view = open_view(put_unknown_value(CORRUPT, path))
    (problem,) = view.origin.problems
    assert ".".join(part for part in path if isinstance(part, str)) in problem
    assert conclude(view) == CONCLUSIONS[CORRUPT]


@pytest.mark.parametrize("reading", ["status", "reads"])
def test_member_with_an_unreadable_answer_is_unknown_and_not_down(open_view, reading):
    view = open_view(put_unknown_value("0.5.0/healthy", ("endpoints", 0, reading)))
    assert {row.state for row in assess_cluster(view).health.members} == {
        MemberState.HEALTHY,
        MemberState.UNKNOWN,
    }
    assert conclude(view)["verdict"] == "CANNOT TELL"


def test_unreadable_api_reading_is_unknown_and_no_outage(open_view):
    view = open_view(put_unknown_value("0.5.0/healthy", ("api",)))
    codes = {finding.code for finding in assess_cluster(view).findings}
    assert "not-read" in codes and "api-unavailable" not in codes
    assert view.platform.nodes.reason is UnknownReason.NOT_SAVED


def test_missing_host_fact_makes_only_that_host_unknown(open_view):
    document = json.loads(read_released("0.5.0/healthy"))
    del document["view"]["hosts"][0]["facts"]["value"]["lock"]
    view = open_view(json.dumps(document))
    first, *others = map(view.observe_lock, view.hosts)
    assert (first.reason, others) == (UnknownReason.NOT_SAVED, [None, None])
