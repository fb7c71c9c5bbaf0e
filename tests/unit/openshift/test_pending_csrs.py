"""Which pending certificate requests are worth a finding."""

from datetime import UTC, datetime

import pytest

from etcdtui.openshift.csrs import (
    BOOTSTRAPPER,
    CLIENT_SIGNER,
    list_pending_kubelet_requests,
    select_csr_nodes,
)
from tests.support.clusters.views import NOW, make_api_reading


@pytest.mark.parametrize(
    ("age", "requestor", "replicas", "count"),
    [
        (30, BOOTSTRAPPER, 3, 0),
        (30, "system:node:worker1", 3, 0),
        (900, BOOTSTRAPPER, 3, 1),
        (30, "system:node:masternode1", 3, 1),
        (30, BOOTSTRAPPER, 4, 1),
    ],
)
def test_recent_pending_csr_is_counted_only_if_it_may_be_from_a_control_plane_node(
    age, requestor, replicas, count
):
    created = f"{datetime.fromtimestamp(NOW - age, UTC):%Y-%m-%dT%H:%M:%SZ}"
    request = {
        "metadata": {"creationTimestamp": created},
        "spec": {"signerName": CLIENT_SIGNER, "username": requestor},
    }
    pending = list_pending_kubelet_requests(lambda *_: [request]).items
    assert len(select_csr_nodes(pending, make_api_reading(replicas=replicas).value, NOW)) == count
