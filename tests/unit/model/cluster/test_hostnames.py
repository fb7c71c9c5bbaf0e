"""Whether two host names refer to the same machine."""

from __future__ import annotations

import pytest

from etcdtui.model.cluster.hostnames import is_same_host


@pytest.mark.parametrize(
    ("one", "other", "same"),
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
def test_short_names_count_only_where_one_of_them_has_no_domain(one: str, other: str, same: bool) -> None:
    assert is_same_host(one, other) is same and is_same_host(other, one) is same
