"""Checks that have not finished are described by what they do."""

from etcdtui.model.diagnosis.check_names import LOAD_CHECK, MACHINE_CHECK, OWN_HOST_CHECK, describe_checks


def test_checks_named_after_hosts_are_combined_and_come_last():
    assert describe_checks(["node1", "node3", OWN_HOST_CHECK, MACHINE_CHECK, LOAD_CHECK]) == (
        "the host inspection, the Machine lookup, the load measurement and "
        "the connection tests from node1 and node3"
    )
    assert describe_checks(["node1"]) == "the connection test from node1"
    assert describe_checks([]) == ""
