"""Starts from a manual replacement or exchange that somebody has abandoned."""

from __future__ import annotations

from functools import partial

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.sim.cluster import NODE_3
from tests.simulation.advice import documented, half_done, judge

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
    world.log(f"start: {name}")
    documented.take_steps(states[name], cluster)
    if world.random.random() < 0.5:
        world.start_etcdtui(ssh=world.uses_ssh)  # it has never seen the cluster work
    world.etcdtui.wait(world.random.choice((120, 600)))
    cluster.advance_until(lambda: cluster.api.is_up)
    world.has_foreign_override = cluster.is_guard_off
    return partial(_make_request, world)


def _make_request(world):
    cluster = world.cluster
    if member := cluster.last_agreed_state.find_member(OLD_MEMBER_ID):
        return ReplaceRequest(member.id, exchange=judge.can_vote_again(cluster, member))
    names = (node.name for node in assess_cluster(world.etcdtui.wait(0)).nodes if node.row is None)
    return ReplaceRequest(node=next(names, NODE_3))
