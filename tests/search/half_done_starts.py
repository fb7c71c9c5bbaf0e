"""Starts from a manual replacement or exchange that somebody has abandoned."""

from functools import partial

from etcdtui.lab.object_store import MACHINES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.search.advice import documented, half_done, judge
from tests.search.case import Trait
from tests.sim.cluster import NODE_3

OLD_MEMBER_ID = 0xA3


def abandon_manual_work(platform, world):
    states = dict(half_done.list_half_done_states(platform))
    for procedure, steps in (
        ("host-kept", documented.list_steps_with_host_kept()),
        ("host-lost", documented.list_replacement_steps(platform)),
        ("exchange", documented.list_exchange_steps(platform)),
    ):
        states |= {f"{procedure}/{name}": [*steps.values()][:count] for count, name in enumerate(steps, 1)}
    name, cluster = world.random.choice(list(states)), world.cluster
    if Trait.FAILED_MACHINE in world.traits:
        name = "removed-with-failed-successor"
    elif Trait.NO_MEMBER in world.traits:
        name = "running-without-member"
        states[name] = [_remove_member_and_machine]
    world.log(f"start: {name}")
    documented.take_steps(states[name], cluster)
    if world.random.random() < 0.5:
        world.start_etcdtui(ssh=world.uses_ssh)  # it has never seen the cluster work
    world.etcdtui.wait(world.random.choice((120, 600)))
    cluster.advance_until(lambda: cluster.api.is_up)
    world.has_foreign_override = cluster.is_guard_off
    return partial(_make_request, world)


def _remove_member_and_machine(cluster):
    """Without its finalizer, the Machine leaves its host running."""
    cluster.store.delete(MACHINES, documented.OLD_MACHINE)
    cluster.remove_member(NODE_3)


def _make_request(world):
    cluster = world.cluster
    if member := cluster.last_agreed_state.find_member(OLD_MEMBER_ID):
        return ReplaceRequest(member.id, exchange=judge.can_vote_again(cluster, member))
    names = (node.name for node in assess_cluster(world.etcdtui.wait(0)).nodes if node.row is None)
    return ReplaceRequest(node=next(names, NODE_3))
