"""Views for the tests of the dashboard: diagnosed incidents, and a cluster with a lot to show."""

from dataclasses import replace
from datetime import UTC, datetime

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.measurements.history import GraphMetric, MetricHistory, TimelineEvent
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.api_facts import change_facts
from tests.support.ui import fakes
from tests.support.ui.fake_probes import RUNNING, WIPED_PROBE, make_inspection

LONG_NAMES = tuple(f"production-eu-central-payments-x7k2p-control-plane-machine-{n}" for n in range(5))


def make_wiped_member_view() -> ClusterView:
    """The third member has lost its data, so it must be replaced. An election followed its failure."""
    view = fakes.make_reported_member_down_view()
    history = MetricHistory()
    for seconds_ago in range(100, 0, -2):
        for n, host in enumerate(view.hosts):
            latency = 0.002 * (n + 1) + 0.0003 * (seconds_ago % 7)
            if n < 2 or seconds_ago > 12:
                history = history.add_sample(GraphMetric.READ, host.name, view.now - seconds_ago, latency)
                history = history.add_sample(GraphMetric.FSYNC, host.name, view.now - seconds_ago, latency)
    history = history.add_events([TimelineEvent(view.now - 10, True, "masternode1")])
    return replace(view, probes={0xA3: WIPED_PROBE}, history=history)


def make_stopped_kubelet_view() -> ClusterView:
    """The third member is down because its kubelet is, which a repair fixes."""
    host = replace(make_inspection(replace(RUNNING, state="exited", exit_code=0)), kubelet="inactive")
    return replace(make_wiped_member_view(), probes={0xA3: replace(WIPED_PROBE, own_host=host)})


def with_regular_backups(view: ClusterView, count: int, *, step_seconds: int = 3600) -> ClusterView:
    """Replace the backups of the first host with ``count`` at regular intervals."""
    host, *other_hosts = view.hosts
    assert host.facts.value is not None
    files = []
    for n in range(1, count + 1):
        taken_at = view.now - n * step_seconds
        stamp = f"{datetime.fromtimestamp(taken_at, UTC):%Y-%m-%d_%H%M%S}"
        sizes = {f"snapshot_{stamp}.db": 92 * fakes.MIB + 32, f"static_kuberesources_{stamp}.tar.gz": 71_680}
        files += [
            ListedFile(host.name, host.facts.value.backup_directory, name, size, taken_at)
            for name, size in sizes.items()
        ]
    facts = Reading(replace(host.facts.value, backups=tuple(files)), view.now - 6)
    return replace(view, hosts=(replace(host, facts=facts), *other_hosts))


def make_crowded_view() -> ClusterView:
    """Five members with names of 60 characters, and 200 backups."""
    return with_regular_backups(fakes.make_healthy_view(LONG_NAMES), 199)  # the second host has one more


def make_view_without_member(name="masternode3"):
    """Return a view in which a dead node has no member. Without a name, its Node is gone too."""
    view = fakes.make_healthy_view(["masternode1", "masternode2"])
    facts = view.api.value
    dead_nodes = [replace(facts.nodes[0], name=name, address="10.0.0.3", ready=False)] if name else []
    facts = change_facts(facts, nodes=(*facts.nodes, *dead_nodes), replicas=3)
    return replace(view, api=replace(view.api, value=facts))
