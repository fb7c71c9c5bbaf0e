"""The lab's sample objects: their encoding, and how their workloads fit together."""

import random
from collections import Counter
from contextlib import suppress

import pytest

from etcdtui.lab.protobuf import decode_object, encode_object
from etcdtui.lab.sample_keys import NAMESPACE_TO_DELETE, generate_entries, make_key
from etcdtui.lab.sample_objects import KINDS_BY_NAME, SAMPLE_KINDS
from etcdtui.lab.sample_workloads import REVISION_ANNOTATION, get_controller_reference
from etcdtui.openshift.objects.decode import decode_value


@pytest.mark.parametrize("count", [0, 1, 4, 9, 19, 49, 299])
def test_any_number_of_sample_keys_is_generated_exactly(count):
    assert len(dict(generate_entries(count))) == count


def test_lab_and_program_decode_every_sample_to_the_object_that_its_key_names():
    for key, value in generate_entries(500):
        body, unknown_fields = decode_value(value)
        metadata = body["metadata"]
        assert body == decode_object(value) and not unknown_fields
        assert key == make_key(KINDS_BY_NAME[body["kind"]], metadata.get("namespace", ""), metadata["name"])
        assert encode_object(body) == value


def test_damaged_value_is_decoded_or_raises_value_error():
    rng = random.Random(3)
    for _, value in generate_entries(200):
        with pytest.raises(ValueError):
            decode_object(value[:-1])
        position = rng.randrange(len(value))
        with suppress(ValueError):
            assert "metadata" in decode_object(value[:position] + rng.randbytes(1) + value[position + 1 :])


@pytest.mark.tier("ci")
def test_each_deployment_owns_one_replica_set_that_owns_all_its_replicas():
    bodies = [decode_object(value) for _, value in generate_entries(1000)]
    by_uid = {body["metadata"]["uid"]: body for body in bodies}
    child_counts: Counter[str] = Counter()
    for child in (body for body in bodies if body["kind"] in ("ReplicaSet", "Pod")):
        owner = by_uid[get_controller_reference(child)["uid"]]
        child_counts[owner["metadata"]["uid"]] += 1
        assert owner["spec"]["selector"]["matchLabels"].items() <= child["metadata"]["labels"].items()
    workloads = [body for body in bodies if body["kind"] in ("Deployment", "ReplicaSet")]
    assert len(workloads) == 120
    for body in workloads:
        expected_count = 1 if body["kind"] == "Deployment" else body["spec"]["replicas"]
        assert child_counts[body["metadata"]["uid"]] == expected_count
        assert body["metadata"]["annotations"][REVISION_ANNOTATION] == "1"


def test_namespace_that_can_be_deleted_has_every_kind_even_in_a_small_lab():
    entries = [value for key, value in generate_entries(99) if NAMESPACE_TO_DELETE in key.split("/")]
    assert {decode_object(value)["kind"] for value in entries} == {kind.kind for kind in SAMPLE_KINDS}
