"""Which hosts get a debug pod before a procedure begins."""

from dataclasses import replace

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.monitoring.hosts.transport_pool import get_node_name
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from tests.support.clusters.api_facts import with_facts
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import make_command_step, make_procedure


def list_step_keys_without_ssh(plan):
    """Return the step keys when no host is reachable by SSH. The plan runs a command on masternode2."""
    view = make_healthy_view()
    view = replace(view, hosts=tuple(replace(host, access_method=AccessMethod.API) for host in view.hosts))
    return [step.key for step in add_debug_pod_steps(plan, view).steps]


def test_debug_pod_is_opened_on_the_host_that_runs_a_command():
    assert list_step_keys_without_ssh(make_procedure(make_command_step())) == ["open masternode2", "short"]


def test_procedure_that_needs_host_locks_opens_a_debug_pod_on_every_host_without_ssh():
    """The commands of a second user could run on any host."""
    plan = replace(make_procedure(make_command_step()), kind="repair")
    assert list_step_keys_without_ssh(plan) == [
        "open masternode1",
        "open masternode2",
        "open masternode3",
        "short",
    ]


def test_host_without_a_node_gets_no_debug_pod_and_no_other_hosts_node():
    view = make_healthy_view()
    hosts = tuple(replace(host, access_method=AccessMethod.API, node="") for host in view.hosts)
    (node, *_) = view.platform.nodes
    view = with_facts(replace(view, hosts=hosts), nodes=(node,))
    plan = add_debug_pod_steps(replace(make_procedure(), kind="repair"), view)
    assert list(plan.debug_pods) == ["masternode1"]
    assert get_node_name(ConfiguredHost("masternode2", node.address), view) == "masternode2"
