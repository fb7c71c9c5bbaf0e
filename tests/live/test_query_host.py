"""A fault of the host that queries etcd is not blamed on another member."""

import pytest

from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab

pytestmark = pytest.mark.live


def test_member_that_rejects_the_expired_certificate_of_the_query_host_is_queried_from_another(
    tmp_path, monkeypatch
):
    with Lab(keys=10) as lab, monitor_lab(lab, tmp_path) as monitor:
        before, poll = monitor.wait_until_healthy(), EndpointWatcher.poll
        host = before.view.query_host
        other = next(row for row in before.health.members if row.member.name != host)

        def reconnect_and_poll(watcher):
            if watcher.url == other.endpoint.url:  # the third member keeps its old connection
                watcher.release()
            poll(watcher)

        lab.run_action("expire-peer-cert", host)
        monkeypatch.setattr(EndpointWatcher, "poll", reconnect_and_poll)
        monitor.wait_until(
            lambda observed: (
                observed.view.query_host != host
                and [row.member.name for row in observed.health.members if not row.is_healthy] == [host]
            )
        )
