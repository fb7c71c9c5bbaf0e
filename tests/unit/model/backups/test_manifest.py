"""The backup manifest survives a JSON round trip and is parsed strictly."""

import copy
import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.backups.manifest import BadManifest, Manifest, manifest_from_json, manifest_to_json
from tests.support.backups.sample_manifest import FULL_MANIFEST, TAKEN_AT
from tests.support.tiers import scale_examples


def test_manifest_survives_a_json_round_trip():
    document = json.loads(json.dumps(manifest_to_json(FULL_MANIFEST)))
    assert manifest_from_json(document) == FULL_MANIFEST
    assert document["schema"] == 1 and document["cluster"]["members"][0]["id"] == "6fc1e7c9db35841d"
    assert FULL_MANIFEST.is_good and FULL_MANIFEST.z_stream == "4.16.3"
    bare = Manifest("0", TAKEN_AT, TAKEN_AT, FULL_MANIFEST.snapshot, None, "", (), 0, 0, 0, 0, ())
    assert manifest_from_json(json.loads(json.dumps(manifest_to_json(bare)))) == bare and not bare.is_good


def test_manifest_of_another_schema_is_refused():
    with pytest.raises(BadManifest, match="has schema 2"):
        manifest_from_json({**manifest_to_json(FULL_MANIFEST), "schema": 2})


@pytest.mark.parametrize(
    ("field_path", "value", "expected"),
    [
        (["schema"], "1", "$.schema"),
        (["taken"], "yesterday", "$.taken"),
        (["taken"], "2026-11-23T02:00:04", "$.taken"),
        (["snapshot", "sha256"], "A" * 64, "$.snapshot.sha256"),
        (["snapshot", "sha256"], "a" * 64 + "\n", "$.snapshot.sha256"),
        (["snapshot", "size"], -1, "$.snapshot.size"),
        (["snapshot", "size"], True, "$.snapshot.size"),
        *((["snapshot", "name"], name, "$.snapshot.name") for name in ("../x", "..", ".", "", "a\\b", "a\0")),
        (["snapshot"], None, "$.snapshot"),
        (["cluster", "members"], {}, "$.cluster.members"),
        (["cluster", "members", 0, "id"], "", "$.cluster.members[0].id"),
        (["cluster", "members", 0, "learner"], 1, "$.cluster.members[0].learner"),
        (["cluster", "cluster_id"], "xyz", "$.cluster.cluster_id"),
        (["checks", 0, "outcome"], "good", "$.checks[0].outcome"),
        (["resource_revisions", "etcd"], "9", "$.resource_revisions"),
        (["versions", "etcd"], 3.5, "$.versions.etcd"),
        (["copies", 1, "encrypted"], {}, "$.copies[1].encrypted"),
        (["copies", 1, "encrypted", 0, "sha256"], "x", "$.copies[1].encrypted[0].sha256"),
        (["surprise"], 1, "unknown field `surprise`"),
        (["keys", "dead"], 1, "unknown field `dead` - at `$.keys`"),
    ],
)
def test_invalid_field_is_named_in_the_error(field_path, value, expected):
    document = copy.deepcopy(manifest_to_json(FULL_MANIFEST))
    parent: Any = document
    for step in field_path[:-1]:
        parent = parent[step]
    parent[field_path[-1]] = value
    with pytest.raises(BadManifest) as error:
        manifest_from_json(document)
    assert expected in error.value.message


def test_missing_field_is_named_in_the_error():
    document = manifest_to_json(FULL_MANIFEST)
    for key in document:
        with pytest.raises(BadManifest, match=f"missing required field `{key}`"):
            manifest_from_json({name: value for name, value in document.items() if name != key})


_JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=5), inner, max_size=3),
    max_leaves=5,
)


@given(key=st.sampled_from(sorted(manifest_to_json(FULL_MANIFEST))), value=_JSON, whole=st.booleans())
@scale_examples(2)
def test_parsing_arbitrary_json_raises_only_bad_manifest_errors(key, value, whole):
    try:
        manifest_from_json(value if whole else {**manifest_to_json(FULL_MANIFEST), key: value})
    except BadManifest as error:
        assert error.message.endswith(".")
