"""The replacement of masternode3 on the simulated cluster: states to start from, and what to check."""

import functools

from etcdtui.errors import NotAllowed
from etcdtui.lab.object_store import ETCDS, MACHINES
from etcdtui.openshift.operators import build_redeployment_patch
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject
from tests.sim.user import User

FAILED_ID = 0xA3
REQUEST = ReplaceRequest(FAILED_ID)
GONE, OFF, CRASHING = "machine gone", "off", "wal"  # keys of MEMBER_FAULTS


def make_user():
    return User(takes_backup=False)


@functools.cache
def planned(fault, left_after=""):
    """Return a ``prepare`` that plans the replacement, and runs it up to and including ``left_after``."""

    def prepare(cluster, etcdtui):
        inject(cluster, fault, NODE_3)
        plan = etcdtui.plan(REQUEST)
        if left_after:
            etcdtui.run(plan, make_user().leave_at(left_after, StepState.DONE))
        return plan

    return prepare


def lose_host_in_rollout(cluster, etcdtui):
    """The revision is made before the operator notices, and its installer then waits for the lost node."""
    cluster.store.patch(ETCDS, "cluster", build_redeployment_patch("by-hand"))
    cluster.advance_until(lambda: not cluster.operators.rollout.is_done)
    inject(cluster, OFF, NODE_3)
    cluster.advance_until(lambda: NODE_3 in (cluster.operators.rollout.target or ()))
    etcdtui.wait(300)
    return etcdtui.plan(REQUEST)


def lose_two_of_five(cluster, etcdtui):
    inject(cluster, GONE, "masternode4", "masternode5")
    return etcdtui.plan(ReplaceRequest(0xA4, (0xA4, 0xA5)))


def get_refusal(etcdtui, request=REQUEST):
    try:
        etcdtui.plan(request)
    except NotAllowed as refusal:
        return refusal
    raise AssertionError("the plan was not refused")


def list_keys(plan):
    return [step.key for step in plan.steps]


def list_done_steps(user):
    return [step for step, state in user.states if state is StepState.DONE]


def list_removed_ids(cluster):
    return [change[-1] for change in cluster.list_changes("member", "remove")]


def list_written(cluster, verb):
    return [change[2] for change in cluster.list_changes("API", verb)]


def list_cluster_changes(cluster):
    """Leave out the backup."""
    return [*cluster.list_changes("API"), *cluster.list_changes("member")]


def assert_replaced(cluster, etcdtui, removed_ids=("a3",), size=3):
    assert list_removed_ids(cluster) == list(removed_ids)
    assert len(cluster.voting_hosts) == len(cluster.state.members) == size
    assert not cluster.lock_holders and not etcdtui.operations.list_guard_reminders()
    assert not cluster.is_guard_off


def distort_views(etcdtui, change):
    """Pass all further views through ``change``, for readings that the simulation does not produce."""
    read_view = etcdtui.monitor.view
    etcdtui.monitor.view = lambda: change(read_view())


def list_changing_keys(plan):
    """Leave out the backup, and what is done only if needed."""
    steps = plan.steps[list_keys(plan).index("backup") :]
    return [
        step.key
        for step in steps
        if step.changes and not (step.key.startswith("csr") or step.may_need_no_input)
    ]


def watch_quorum(cluster):
    """Return a list that gains the time of each round without quorum."""
    times = []
    cluster.observers.append(lambda: cluster.etcd.quorum or times.append(cluster.now))
    return times


def list_phrases(user):
    """Leave out a question that the user has only answered by declining its backup."""
    gates = (question.gate for question in user.questions if question.gate)
    return [gate.phrase for gate in gates if gate.phrase and not (gate.optional and not user.takes_backup)]


def assert_complete(cluster):
    assert len(cluster.state.members) == 3 and cluster.voting_hosts == sorted(cluster.nodes.control_plane)
    assert len(cluster.store.list(MACHINES)) == len(cluster.live_machines) in (0, 3)
    assert not cluster.is_guard_off and not cluster.lock_holders and cluster.stays_stable()


def make_exchanging_user(cluster, user=None):
    """Also does the manual steps on a platform without Machines."""
    user = user or make_user()
    if not cluster.live_machines:
        user.at("host", StepState.WAITING, lambda: cluster.build_host(4))
        user.at("power off", StepState.WAITING, cluster.hosts[NODE_3].power_off)
    return user
