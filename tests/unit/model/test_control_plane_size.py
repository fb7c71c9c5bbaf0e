"""A node without a member keeps its place unless it was created after a voter had failed."""

from unittest.mock import Mock

import pytest

from etcdtui.model.cluster.control_plane_size import _is_newer_than_failure
from etcdtui.model.cluster.platform import NodeFacts


@pytest.mark.parametrize(("created_at", "is_newer"), [(100.0, False), (250.0, True)])
def test_node_deleted_after_a_failure_is_dated_by_its_creation(created_at, is_newer):
    failed = Mock(api_node=NodeFacts("a", "", False, ready_changed_at=200.0), row=Mock(is_voting=False))
    node = Mock(api_node=NodeFacts("b", "", True, deleting=True, changed_at=300.0, created_at=created_at))
    assert _is_newer_than_failure(node, [failed]) == is_newer
