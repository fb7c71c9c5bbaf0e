"""The values and manifests that describe a bare-metal server."""

import traceback
from pathlib import Path

import pytest

from etcdtui.errors import ConfigError
from etcdtui.openshift.bare_metal import fields
from etcdtui.openshift.bare_metal.hosts import parse_host
from etcdtui.procedures.replace.bare_metal.new_server import choose_host_name, list_supplied_secrets
from etcdtui.procedures.replace.bare_metal.server import (
    ServerChoice,
    ServerOptions,
    find_field_errors,
    read_manifest,
)

MANIFEST = (Path(__file__).parents[3] / "data" / "bare-metal-host.yaml").read_text()
PASSWORD = "s3cret-pw"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_manifest_keeps_values_that_yaml_would_read_as_numbers(tmp_path, encoding):
    (tmp_path / "host").write_text(MANIFEST, encoding, newline="\r\n")
    choice = read_manifest(tmp_path / "host")
    spec = choice.manifest.host["spec"]
    assert (spec["bootMACAddress"], spec["rootDeviceHints"]) == (
        "52:54:00:12:34:56",
        {"wwn": "0x5000c500a0d1"},
    )
    assert list_supplied_secrets(choice) == {"bmc": {"username": "YWRtaW4=", "password": "czNjcmV0LXB3"}}
    assert "czNj" not in repr(choice)


@pytest.mark.parametrize(
    ("old", "new", "cause"),
    [
        (PASSWORD, f"*{PASSWORD}", "line 8"),
        (PASSWORD, f"!!int [{PASSWORD}]", "not valid YAML"),
        ("---\n", "", "repeats a key"),
        ("stringData", "data", "base64"),
        ("redfish://", f"redfish://admin:{PASSWORD}@", "credentials"),
        ("  bootMAC", "  # bootMAC", "bootMACAddress"),
        ("  rootDeviceHints", "rootDeviceHints", "indentation"),
        ("online: true", "raid: {softwareRAIDVolumes: [{level: '1'}]}", "erase"),
        ("openshift-machine-api", "default", "namespace"),
        ("  bmc:", f"  bmc:\n    password: {PASSWORD}", "unknown field"),
        ("kind: Secret", "kind: Machine", "only"),
    ],
)
def test_faulty_manifest_is_rejected_without_quoting_it(tmp_path, old, new, cause):
    (tmp_path / "host").write_text(MANIFEST.replace(old, new))
    with pytest.raises(ConfigError, match=cause) as error:
        read_manifest(tmp_path / "host")
    assert PASSWORD not in "".join(traceback.format_exception(error.value))


def test_each_invalid_field_is_reported_under_its_name():
    options = ServerOptions("node", ServerChoice(root_device="/dev/sda"), has_credentials=True)
    assert not find_field_errors(ServerChoice(" ipmi://[fd00::1] ", boot_mac="5254.00AB.CDEF"), options)
    errors = find_field_errors(ServerChoice("https://bmc", "root", "", "52:54", "/dev/disk/by-id/x"), options)
    assert errors.keys() == {"bmc_address", "password", "boot_mac", "root_device"}


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ("bmc", "redfish://BMC:443/redfish/v1/Systems/1", True),
        ("redfish://bmc/redfish/v1/Systems/1/", "redfish-virtualmedia://bmc/redfish/v1/Systems/1", True),
        ("redfish://bmc/redfish/v1/Systems/1", "redfish://bmc/redfish/v1/Systems/2", False),
        ("ipmi://bmc:6230", "ipmi://bmc:6231", False),
        ("", "", False),
    ],
)
def test_addresses_are_the_same_bmc_unless_port_or_system_differ(first, second, is_same):
    assert fields.is_same_bmc(first, second) is is_same


def test_root_device_without_hints_is_the_one_that_was_installed():
    hints = {"model": "A, B", "rotational": False, "minSizeGigabytes": 100}
    host = parse_host({"status": {"provisioning": {"rootDeviceHints": hints}}})
    assert fields.parse_root_device(host.root_device) == hints


def test_error_of_a_host_is_described_without_credentials():
    status = {
        "errorType": "registration error",
        "errorMessage": "ipmitool -U root: https://a:b/@c@bmc denied pw",
    }
    assert parse_host({"status": status}).describe("pw").endswith("ipmitool -U … https://bmc denied ….")


def test_next_host_name_keeps_the_domain():
    assert (
        choose_host_name("cp-1.example.com", ["cp-1.example.com", "cp-2.example.com"]) == "cp-3.example.com"
    )
