"""``extract``, and how ``verify`` reports encrypted values."""

import json
import subprocess
import sys
import tarfile
from base64 import b64encode

import pytest
import yaml

from etcdtui.cli.main import build_parser, main
from etcdtui.openshift.objects.encryption import parse_keys
from etcdtui.openshift.objects.manifest import MASK
from etcdtui.openshift.objects.wire import write_field
from tests.support.backups.object_encoding import encode_value
from tests.support.objects import ROUTE, SECRET, encrypt, make_encryption_config, write_backup

LOGIN, WEB = "/kubernetes.io/secrets/shop/login", "/openshift.io/routes/shop/web"
ROUTE_KEYS = "/kubernetes.io/secrets/openshift-config-managed/encryption-config-openshift-apiserver"
FIRST_KEY, SECOND_KEY = bytes(range(32)), bytes(range(1, 33))


def encode_object(api_version, kind, name, metadata=None, **fields):
    body = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, **(metadata or {})}, **fields}
    return encode_value(body)


VALUES = {
    WEB: encode_value(ROUTE),
    LOGIN: encode_value(SECRET),
    "/kubernetes.io/example.com/widgets/shop/web": encode_object("example.com/v1", "Widget", "web"),
    "/kubernetes.io/controllers/bank/web": encode_object("v1", "ReplicationController", "web"),
    "/kubernetes.io/configmaps/bank/big": encode_object("v1", "ConfigMap", "big", data={"a": "ü" * 700_000}),
    "/kubernetes.io/namespaces/shop": encode_object(
        "v1", "Namespace", "shop", {"uid": "1"}, status={"phase": "Active"}
    ),
    "/kubernetes.io/ranges/serviceips": encode_object("v1", "RangeAllocation", ""),
    "compact_rev_key": b"12",
}


@pytest.fixture
def extract(tmp_path, capsys):
    def run(*args, backup=tmp_path):
        code = main(["extract", str(backup), *args])
        out, err = capsys.readouterr()
        return code, list(yaml.safe_load_all(out)), err

    return run


@pytest.fixture
def verify(tmp_path, capsys):
    def run(backup=tmp_path):
        code = main(["verify", str(backup), "--json"])
        checks = json.loads(capsys.readouterr().out)["files"][0]["checks"]
        return code, next((check for check in checks if check["name"] == "encryption"), None)

    return run


@pytest.mark.parametrize(
    ("args", "kinds"),
    [
        ("", "Namespace Secret ConfigMap ReplicationController Widget Route"),
        ("-n shop", "Namespace Secret Widget Route"),
        ("cm", "ConfigMap"),
        ("replicationcontroller/web", "ReplicationController"),
        ("routes.route.openshift.io", "Route"),
        ("Widget.example.com/web -n shop", "Widget"),
        ("widgets.other.com", ""),
        ("secrets.example.com", ""),
        ("secret/login -n bank", ""),
    ],
)
def test_extract_prints_the_selected_objects_in_apply_order(extract, tmp_path, args, kinds):
    write_backup(tmp_path, VALUES)
    code, objects, _ = extract(*args.split())
    assert (code, [item["kind"] for item in objects]) == (0 if kinds else 1, kinds.split())


def test_extract_from_an_archive_as_json_omits_server_fields(extract, tmp_path):
    with tarfile.open(tmp_path / "night.tar", "w") as archive:
        for file in write_backup(tmp_path, VALUES):
            archive.add(file, file.name)
    _, objects, _ = extract("ns", "-o", "json", backup=tmp_path / "night.tar")
    assert objects == [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}]


def test_extract_reports_unreadable_objects_and_prints_the_rest(extract, tmp_path):
    named = write_field(1, b"v1") + write_field(2, b"Pod")
    newer = b"k8s\0" + write_field(1, named) + write_field(2, write_field(1, b"") + write_field(99, 1))
    write_backup(
        tmp_path, {"/kubernetes.io/pods/a/newer": newer, "/kubernetes.io/pods/a/\x1bcut": newer[:-1]}
    )
    code, objects, stderr = extract()
    assert (code, len(objects)) == (1, 1)
    assert "a/newer" in stderr and "#99" in stderr and "cut" in stderr and "\x1b" not in stderr


def test_unknown_kind_is_reported_with_a_near_name(extract, tmp_path):
    write_backup(tmp_path, VALUES)
    code, objects, stderr = extract("widgte/web")
    assert (code, objects) == (1, []) and "unknown kind" in stderr and "Did you mean widget" in stderr


@pytest.mark.parametrize(("api_version", "kind"), [("v1", "Pod"), ("example.com/v1", "Widget")])
def test_status_is_printed_only_with_status(extract, tmp_path, api_version, kind):
    metadata = {"uid": "1", "managedFields": [{"manager": "oc"}]}
    value = encode_object(api_version, kind, "web", metadata, status={"phase": "Running"})
    write_backup(tmp_path, {"/kubernetes.io/things/shop/web": value})
    manifest = {"apiVersion": api_version, "kind": kind, "metadata": {"name": "web"}}
    assert extract()[:2] == (0, [manifest])
    assert extract("--with-status")[:2] == (0, [{**manifest, "status": {"phase": "Running"}}])


def test_unknown_field_in_the_status_matters_only_if_the_status_is_printed(extract, tmp_path):
    named = write_field(1, b"v1") + write_field(2, b"Pod")
    content = write_field(1, b"") + write_field(3, write_field(99, 1))
    write_backup(
        tmp_path, {"/kubernetes.io/pods/a/b": b"k8s\0" + write_field(1, named) + write_field(2, content)}
    )
    assert extract()[0] == 0
    code, _, stderr = extract("--with-status")
    assert code == 1 and "status.#99" in stderr


def test_only_the_first_unreadable_objects_are_named(extract, tmp_path):
    write_backup(tmp_path, {f"/kubernetes.io/pods/a/{number}": b"?" for number in range(8)})
    assert "pods a/4 and 3 more. Left out" in extract()[2]


@pytest.mark.parametrize("output", ["yaml", "json"])
def test_hidden_characters_are_escaped_without_changing_the_value(tmp_path, capsys, output):
    data = {"a\u202e": "b\x1b[2J\x7f\x9b\u2066\u200b", "lines": "one\n\u202etwo\n"}
    write_backup(
        tmp_path, {"/kubernetes.io/configmaps/a/b": encode_object("v1", "ConfigMap", "b", data=data)}
    )
    assert main(["extract", str(tmp_path), "-o", output]) == 0
    text = capsys.readouterr().out
    assert text.replace("\n", "").isprintable()
    assert (json.loads if output == "json" else yaml.safe_load)(text)["data"] == data


def test_extract_refuses_a_damaged_snapshot(extract, tmp_path):
    snapshot, _ = write_backup(tmp_path, VALUES)
    snapshot.write_bytes(snapshot.read_bytes().replace(b"Widget", b"Gadget"))
    assert extract()[:2] == (2, [])


def test_secret_is_masked_unless_with_secrets_is_given(extract, tmp_path):
    write_backup(tmp_path, VALUES)
    assert extract("secret")[1][0]["data"] == {"password": MASK}
    assert extract("secret", "--with-secrets")[1] == [SECRET]


def test_output_file_is_private_and_never_overwritten(extract, tmp_path):
    write_backup(tmp_path, VALUES)
    file = tmp_path / "out.yaml"
    assert extract("secret", "--with-secrets", f"--file={file}")[:2] == (0, [])
    assert extract("route", f"--file={file}")[0] == 2
    assert (file.stat().st_mode & 0o777, yaml.safe_load(file.read_text())) == (0o600, SECRET)


def test_secrets_are_not_written_to_a_redirected_output(tmp_path):
    write_backup(tmp_path, VALUES)
    with (tmp_path / "out").open("w") as file:
        args = [sys.executable, "-m", "etcdtui", "extract", tmp_path, "--with-secrets"]
        assert subprocess.run(args, stdout=file, stderr=subprocess.DEVNULL).returncode == 2
    assert (tmp_path / "out").read_text() == ""


@pytest.mark.parametrize("cipher", ["aescbc", "aesgcm"])
def test_route_is_decrypted_with_a_key_from_an_encrypted_secret(extract, verify, tmp_path, cipher):
    inner = {"encryption-config": b64encode(make_encryption_config({(cipher, "1"): SECOND_KEY})).decode()}
    values = {
        WEB: encrypt(WEB, encode_value(ROUTE), cipher, "1", SECOND_KEY),
        ROUTE_KEYS: encrypt(
            ROUTE_KEYS, encode_object("v1", "Secret", "keys", data=inner), cipher, "1", FIRST_KEY
        ),
    }
    snapshot, _ = write_backup(tmp_path, values, make_encryption_config({(cipher, "1"): FIRST_KEY}))
    assert extract("route", "--with-secrets", backup=snapshot)[:2] == (0, [ROUTE])
    code, check = verify(snapshot)
    assert (code, check["outcome"], check["details"]) == (0, "ok", [f"{cipher} key 1: 2 values, decrypted"])


@pytest.mark.parametrize("cipher", ["aescbc", "aesgcm"])
@pytest.mark.parametrize("keys", [{}, {"3": FIRST_KEY}, {"4": SECOND_KEY}, {"4": b"short"}])
def test_verify_and_extract_fail_when_the_encryption_key_is_missing_or_wrong(
    extract, verify, tmp_path, cipher, keys
):
    config = (
        make_encryption_config({(cipher, name): secret for name, secret in keys.items()}) if keys else None
    )
    write_backup(tmp_path, {LOGIN: encrypt(LOGIN, encode_value(SECRET), cipher, "4", FIRST_KEY)}, config)
    code, check = verify()
    assert (code, check["details"]) == (2, [f"{cipher} key 4: 1 value, NOT decrypted"])
    code, objects, stderr = extract()
    assert (code, objects) == (1, []) and f"{cipher} key 4" in stderr


def test_encryption_check_is_skipped_for_a_snapshot_without_its_resources_archive(verify, tmp_path):
    snapshot, resources = write_backup(tmp_path, {LOGIN: encrypt(LOGIN, b"k8s\0", "aescbc", "4", FIRST_KEY)})
    resources.unlink()
    code, check = verify(snapshot)
    assert (code, check["outcome"]) == (0, "not applicable")


def test_kms_encrypted_value_is_reported_without_failing_verification(extract, verify, tmp_path):
    write_backup(tmp_path, {LOGIN: b"k8s:enc:kms:v2:vault:" + bytes(40)})
    code, check = verify()
    assert (code, check["details"]) == (0, ["kms key vault: 1 value, NOT decrypted"])
    assert "KMS" in extract()[2]


def test_value_that_merely_contains_the_encryption_prefix_is_not_treated_as_encrypted(verify, tmp_path):
    write_backup(tmp_path, {LOGIN: encode_object("v1", "ConfigMap", "a", data={"a": "k8s:enc:aescbc:v1:1:"})})
    assert verify() == (0, None)


@pytest.mark.parametrize(
    "config", [b"", b"\xff", b"[" * 2000, b"resources: [{providers: [1]}]", b"a: &a [*a]"]
)
def test_invalid_encryption_configuration_yields_no_keys(config):
    assert parse_keys(config) == []


def test_encryption_configuration_may_be_yaml():
    config = make_encryption_config({("aesgcm", "1"): FIRST_KEY})
    assert parse_keys(yaml.dump(json.loads(config)).encode()) == parse_keys(config) != []


@pytest.mark.parametrize("args", [["secrets", "-n", "shop"], ["-n", "shop", "secrets"]])
def test_resource_kind_argument_is_accepted_before_or_after_an_option(args):
    options = build_parser().parse_args(["extract", "backup", *args])
    assert (options.what, options.namespace) == ("secrets", "shop")


@pytest.mark.parametrize("name", ["", "/web"])
def test_hint_about_a_custom_kind_of_the_same_name_selects_its_object(extract, tmp_path, name):
    custom_route = encode_object("serving.knative.dev/v1", "Route", "web", {"namespace": "shop"})
    write_backup(tmp_path, {**VALUES, "/kubernetes.io/serving.knative.dev/routes/shop/web": custom_route})
    suggested = f"routes.serving.knative.dev{name}"
    code, objects, stderr = extract(f"routes{name}")
    assert (code, [item["apiVersion"] for item in objects]) == (0, ["route.openshift.io/v1"])
    assert f"specify {suggested}." in " ".join(stderr.split())
    assert [item["apiVersion"] for item in extract(suggested)[1]] == ["serving.knative.dev/v1"]
    assert suggested not in extract(f"routes.route.openshift.io{name}")[2]
