"""Whether two host names refer to the same machine."""

import pytest

from etcdtui.model.cluster.hostnames import is_same_host


@pytest.mark.parametrize(
    ("name", "other_name", "expected"),
    [
        ("master-0.prod.example", "master-0.prod.example", True),
        ("master-0", "master-0.prod.example", True),
        ("MASTER-0.prod.example.", "master-0.prod.example", True),
        ("master-0.test.example", "master-0.prod.example", False),
        ("master-0", "master-1", False),
        ("192.168.50.11", "192.168.50.12", False),
        ("", "", False),
        ("", "master-0", False),
    ],
)
def test_host_names_match_by_short_name_only_if_either_has_no_domain(name, other_name, expected):
    assert is_same_host(name, other_name) is expected and is_same_host(other_name, name) is expected
