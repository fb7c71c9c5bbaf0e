"""Decoding of stored values into objects. tests/rig/test_objects.py checks them against real Kubernetes."""

import json
import os
import random
import time
from contextlib import suppress

import pytest
import yaml

from etcdtui.openshift.objects import decode, field_table
from etcdtui.openshift.objects.decode import MAX_OBJECT_BYTES, PROTOBUF_MAGIC, decode_value
from etcdtui.openshift.objects.manifest import MASK, mask_secrets, strip_server_fields
from etcdtui.openshift.objects.values import SPECIAL_TYPE_READERS
from etcdtui.openshift.objects.wire import Undecodable, write_field
from etcdtui.openshift.objects.yaml_writer import dump_yaml
from tests.support.backups.object_encoding import encode_value
from tests.support.objects import ROUTE, SECRET
from tests.support.tiers import parametrize_by_tier

DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {
        "name": "web",
        "creationTimestamp": "2026-01-02T03:04:05Z",
        "managedFields": [{"manager": "oc", "fieldsV1": {"f:spec": {}}}],
    },
    "spec": {
        "replicas": 0,
        "selector": {"matchLabels": {"app": "web"}},
        "template": {
            "spec": {
                "volumes": [{"name": "texts", "configMap": {"name": "texts"}}],
                "containers": [
                    {
                        "name": "web",
                        "resources": {"limits": {"cpu": "500m"}},
                        "livenessProbe": {"httpGet": {"port": "http"}},
                    }
                ],
                "tolerations": [{"tolerationSeconds": -1}],
            }
        },
    },
}
DEPLOYMENT_CONFIG = {
    "apiVersion": "apps.openshift.io/v1",
    "kind": "DeploymentConfig",
    "metadata": {"name": "web"},
    "spec": {"replicas": 0, "test": False, "triggers": [{"type": "ConfigChange"}]},
}
BUILD_CONFIG = {
    "apiVersion": "build.openshift.io/v1",
    "kind": "BuildConfig",
    "metadata": {"name": "web"},
    "spec": {"nodeSelector": {"a": "b"}, "triggers": [{"type": "GitHub", "github": {"secret": "hunter2"}}]},
}
IMAGE_STREAM = {
    "apiVersion": "image.openshift.io/v1",
    "kind": "ImageStream",
    "metadata": {"name": "web"},
    "spec": {"tags": [{"name": "latest", "annotations": None, "generation": 2}]},
}
CRD = {
    "apiVersion": "apiextensions.k8s.io/v1beta1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "widgets.example.com", "annotations": {"a": "b"}},
    "spec": {
        "version": "v1",
        "versions": [{"name": "v1"}],
        "validation": {"openAPIV3Schema": {"type": "object"}},
        "additionalPrinterColumns": [{"JSONPath": ".spec"}],
    },
}
SAMPLES = (DEPLOYMENT, SECRET, ROUTE, DEPLOYMENT_CONFIG, BUILD_CONFIG, IMAGE_STREAM)


def wrap_in_envelope(api_version, kind, content):
    type_meta = write_field(1, api_version.encode()) + write_field(2, kind.encode())
    return PROTOBUF_MAGIC + write_field(1, type_meta) + write_field(2, content)


@pytest.mark.parametrize("body", SAMPLES, ids=lambda body: body["kind"])
def test_object_survives_an_encode_and_decode_round_trip(body):
    assert encode_value(body).startswith(PROTOBUF_MAGIC)
    assert decode_value(encode_value(body)) == (body, ())


def test_zero_value_is_dropped_unless_the_field_is_a_pointer():
    spec = write_field(1, 0) + write_field(5, 0) + write_field(7, 0)  # replicas, minReadySeconds, paused
    body, _ = decode_value(
        wrap_in_envelope("apps/v1", "Deployment", write_field(1, b"") + write_field(2, spec))
    )
    assert body["spec"] == {"replicas": 0, "selector": None}


def test_unknown_fields_are_reported_with_their_paths():
    content = write_field(1, b"") + write_field(2, write_field(999, 1)) + write_field(77, b"x")
    assert decode_value(wrap_in_envelope("v1", "Service", content))[1] == ("spec.#999", "#77")


def test_unknown_kind_raises_an_error_that_names_the_kind():
    with pytest.raises(Undecodable, match=r"Novelty of apps/v9"):
        decode_value(wrap_in_envelope("apps/v9", "Novelty", b""))


def test_v1beta1_crd_is_converted_to_v1():
    body, _ = decode_value(json.dumps(CRD).encode())
    schema, columns = CRD["spec"]["validation"], [{"jsonPath": ".spec"}]
    assert body["apiVersion"] == "apiextensions.k8s.io/v1"
    assert body["spec"] == {
        "versions": [{"name": "v1", "schema": schema, "additionalPrinterColumns": columns}]
    }


def test_every_type_in_the_field_table_is_defined():
    messages = field_table._load_table()
    types = {
        field.type.lstrip("*[]{}()") for name in messages for field in field_table.get_fields(name).values()
    }
    assert types <= {*messages, *SPECIAL_TYPE_READERS}


def make_nested_json(depth):
    return b'{"apiVersion":"a/v1","kind":"A","metadata":{},"spec":' + b"[" * depth + b"]" * depth + b"}"


@pytest.mark.parametrize(
    "value",
    [
        b"",
        PROTOBUF_MAGIC,
        b"\xd9\xd9\xf7\xa0",
        b'{"kind":"A"}',
        make_nested_json(200),
        make_nested_json(1_000_000),
        make_nested_json(1).replace(b"[]", b'"\\ud800"'),
        make_nested_json(1).replace(b"[]", b"1e999"),
        wrap_in_envelope(
            "apps/v1",
            "ControllerRevision",
            write_field(1, b"") + write_field(2, write_field(1, make_nested_json(200))),
        ),
        wrap_in_envelope("v1", "Pod", write_field(1, write_field(8, write_field(1, 2**62)))),
        wrap_in_envelope("v1", "Pod", write_field(1, 1)),
        wrap_in_envelope("v1", "Pod", b"\x0a" + b"\xff" * 20),
        wrap_in_envelope("v1", "Pod", write_field(1, write_field(1, bytes(MAX_OBJECT_BYTES)))),
    ],
    ids=lambda value: f"{len(value)} bytes",
)
def test_corrupt_or_oversized_value_is_rejected(value):
    with pytest.raises(Undecodable):
        decode_value(value)


def test_value_with_too_many_nested_messages_is_rejected(monkeypatch):
    monkeypatch.setattr(decode, "MAX_MESSAGES", 100)
    with pytest.raises(Undecodable, match="100 parts"):
        decode_value(wrap_in_envelope("v1", "Pod", write_field(1, write_field(13, b"") * 100)))


@parametrize_by_tier("rounds", [1000, 5000], quick=[0])
def test_fuzzed_value_decodes_to_a_manifest_or_raises_undecodable(rounds):
    """ETCDTUI_FUZZ sets the number of rounds."""
    rng, decoded = random.Random(27), 0
    plain = [json.dumps(body).encode() for body in (CRD, SECRET, BUILD_CONFIG)]
    seeds = [*map(encode_value, SAMPLES), *plain]
    for _ in range(rounds := int(os.environ.get("ETCDTUI_FUZZ", rounds))):
        value = bytearray(rng.choice(seeds))
        for _ in range(rng.randint(1, 3)):
            position, start = rng.randrange(len(value)), rng.randrange(len(value))
            other = rng.choice((rng.randbytes(1), bytes([value[position] ^ 1 << rng.randrange(8)])))
            value[position : position + 1] = rng.choice((other, other, other, b"", value[start : start + 20]))
        started = time.process_time()
        with suppress(Undecodable):
            manifest = mask_secrets(strip_server_fields(decode_value(bytes(value))[0]))
            assert yaml.safe_load(dump_yaml(manifest)) == manifest
            decoded += 1
        assert time.process_time() - started < 5
    assert rounds / 20 < decoded < rounds


@pytest.mark.parametrize("body", [SECRET, ROUTE, BUILD_CONFIG], ids=lambda body: body["kind"])
def test_masking_hides_secrets_without_modifying_the_original(body):
    before, masked_yaml = json.dumps(body), dump_yaml(mask_secrets(body))
    assert "hunter2" not in masked_yaml and "aHVudGVyMg" not in masked_yaml
    assert json.dumps(body) == before


@pytest.mark.parametrize(
    "body",
    [
        {"kind": "Route", "metadata": {"annotations": {"last-applied-configuration": '{"key": "hunter2"}'}}},
        {"kind": "Secret", "metadata": {"annotations": {"kapp.k14s.io/original-diff": "- value: hunter2"}}},
        {"kind": "Template", "objects": [{"kind": "Secret", "stringData": {"password": "hunter2"}}, 5]},
        {
            "kind": "TemplateInstance",
            "spec": {"template": {"objects": [{"kind": "Secret", "stringData": {"password": "hunter2"}}]}},
        },
    ],
)
def test_secret_outside_its_own_field_is_masked(body):
    assert "hunter2" not in dump_yaml(mask_secrets(body))


def make_machine_config(**config):
    return {"kind": "MachineConfig", "spec": {"config": config}}


@pytest.mark.parametrize(
    "body",
    [
        make_machine_config(storage={"files": [{"contents": {"source": "data:,hunter2"}}]}),
        make_machine_config(storage={"files": [{"append": [{"source": "data:,hunter2"}]}]}),
        make_machine_config(passwd={"users": [{"passwordHash": "hunter2"}]}),
        {"kind": "ControllerConfig", "spec": {"internalRegistryPullSecret": "hunter2"}},
        {"kind": "Config", "spec": {"httpSecret": "hunter2"}},
        {
            "kind": "Pod",
            "spec": {"containers": [{"env": [{"name": "REGISTRY_HTTP_SECRET", "value": "hunter2"}]}]},
        },
        {"kind": "Proxy", "status": {"httpsProxy": "http://kim:hunter2@proxy.example:3128"}},
        {"kind": "ConfigMap", "data": {"install-config": "bmc:\n  password: hunter2\n"}},
        {"kind": "ConfigMap", "data": {"tls": "-----BEGIN EC PRIVATE KEY-----\nhunter2"}},
    ],
    ids=lambda body: body["kind"],
)
def test_secret_of_the_platform_is_masked_together_with_its_copy(body):
    body = body | {"metadata": {"annotations": {"last-applied-configuration": json.dumps(body)}}}
    assert "hunter2" not in dump_yaml(mask_secrets(body)) and "hunter2" in dump_yaml(body)


@pytest.mark.parametrize("text", ["http://u:{}@proxy", "password: {}\n", 'password: "{}"'])
def test_password_with_a_dollar_sign_is_masked_unless_it_is_wholly_a_variable(text):
    def is_masked(password):
        body = {"kind": "ConfigMap", "data": {"config": text.format(password)}}
        return mask_secrets(body) != body

    assert all(map(is_masked, ("pa$sw0rd", "$uper1", "$Super", "$(A)b", "a${B}", "$A@b", "$")))
    assert not any(map(is_masked, ("$(password)", "${password}", "$DB_PASSWORD")))


def test_reference_to_a_secret_is_not_masked():
    variables = [
        {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}},
        {"name": "URL", "value": "postgres://shop:$(PASSWORD)@db:5432/shop"},
        {"name": "CONFIG", "value": 'password: ""'},
    ]
    pod = {"kind": "Pod", "spec": {"containers": [{"env": variables}]}}
    assert mask_secrets(pod) is pod


@pytest.mark.parametrize("reference", ["${PASSWORD}", "${{PASSWORD}}", "user:${PASSWORD}"])
@pytest.mark.parametrize("kind", ["Template", "TemplateInstance"])
def test_template_hides_its_secret_parameters_and_their_copies_but_no_others(kind, reference):
    template = {
        "kind": "Template",
        "metadata": {"annotations": {"last-applied-configuration": '{"value": "hunter2"}'}},
        "objects": [{"kind": "Secret", "metadata": {"name": "${NAME}"}, "stringData": {"login": reference}}],
        "parameters": [{"name": "NAME", "value": "shop"}, {"name": "PASSWORD", "value": "hunter2"}],
    }
    masked = mask_secrets(template if kind == "Template" else {"kind": kind, "spec": {"template": template}})
    assert "hunter2" not in dump_yaml(masked) and "value: shop" in dump_yaml(masked)


def test_masked_string_data_is_not_a_string_that_could_become_the_password():
    masked = mask_secrets({"kind": "Secret", "stringData": {"password": "hunter2"}})
    assert masked["stringData"] == {"password": {"masked": True}}


def test_masked_secret_keeps_its_data_keys():
    assert mask_secrets(SECRET)["data"] == {"password": MASK}


@pytest.mark.parametrize("text", ["y", "N", "1e3", "0o7", "089", "0X1F", "\x1b[2J", "a\x85b\n"])
def test_text_that_yaml_would_misread_is_quoted(text):
    dumped = dump_yaml({"a": text})
    assert (
        dumped.startswith('a: "') and dumped.strip().isprintable() and yaml.safe_load(dumped) == {"a": text}
    )
