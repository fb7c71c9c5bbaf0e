"""Which hosts get a debug pod before a procedure begins."""

from dataclasses import replace

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from tests.procedures import command_step, procedure
from tests.views import healthy


def opened(made):
    """Return the step keys when no host is reachable by SSH. The plan runs a command on masternode2."""
    view = healthy()
    view = replace(view, hosts=tuple(replace(host, access_method=AccessMethod.API) for host in view.hosts))
    return [step.key for step in add_debug_pod_steps(made, view).steps]


def test_the_host_on_which_something_runs():
    assert opened(procedure(command_step())) == ["open masternode2", "short"]


def test_every_host_where_a_second_operator_is_locked_out():
    """The commands of a second user could run on any host."""
    made = replace(procedure(command_step()), kind="repair")
    assert opened(made) == ["open masternode1", "open masternode2", "open masternode3", "short"]
