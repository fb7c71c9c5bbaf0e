"""The zone and address of a Machine that is copied from another node's."""

import pytest

from etcdtui.openshift.machine_placement import has_static_address, move_to_free_zone


def make_machine(**provider):
    return {"metadata": {}, "spec": {"providerSpec": {"value": provider}}}


def make_aws_machine(zone, size="master"):
    return make_machine(
        kind="AWSMachineProviderConfig",
        placement={"availabilityZone": zone},
        subnet={"id": zone},
        instanceType=size,
    )


@pytest.mark.parametrize(
    ("used", "workers", "expected"),
    [("ab", "abc", "c"), ("aa", "abc", "a"), ("ab", "ab", "a"), ("a", "abc", "b")],
)
def test_copy_gets_only_the_zone_and_subnet_of_a_worker_in_a_zone_without_a_member(used, workers, expected):
    moved = move_to_free_zone(
        make_aws_machine("a"), list(used), [make_aws_machine(zone, "worker") for zone in workers]
    )
    assert moved == make_aws_machine(expected)


def test_copy_on_azure_keeps_the_subnet_of_the_control_plane():
    def make(zone, subnet):
        return make_machine(kind="AzureMachineProviderSpec", zone=zone, subnet=subnet)

    assert move_to_free_zone(make("1", "masters"), ["1", "2"], [make("3", "workers")]) == make("3", "masters")


@pytest.mark.parametrize(
    ("provider", "expected"),
    [
        ({"network": {"devices": [{"ipAddrs": ["10.0.0.5/24"]}]}}, True),
        ({"network": {"devices": [{"networkName": "dhcp"}]}}, False),
        ({"ports": [{"fixedIPs": [{"ipAddress": "10.0.0.5"}]}]}, True),
        ({"ports": [{"fixedIPs": [{"subnetID": "any"}]}]}, False),
    ],
)
def test_static_address_is_recognised(provider, expected):
    assert has_static_address(make_machine(**provider)) is expected
