"""Restored data can be older than the hosts, and clusters.toml can list a host that has left."""

from dataclasses import replace
from functools import partial

import pytest

from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.replace.guard_reminder import GuardRequest
from etcdtui.procedures.restore.steps.former_nodes import _list_hostless
from etcdtui.procedures.states import StepState, UserChoice
from tests.search.by_hand import approve_requests
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, lose_node_in_update
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.machines import build_machine
from tests.sim.user import User
from tests.support.procedures.replacements import REQUEST, list_phrases, make_user
from tests.support.restore.simulated import (
    ALL_NODES,
    LATER_KEYS,
    back_up,
    lose_quorum,
    plan_undo,
    read_wanted_keys,
)

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


@pytest.mark.parametrize(
    ("release", "numbers"),
    [
        pytest.param("4.19", (2, 4), marks=CI),
        pytest.param("4.16", (2, 3), marks=ALL),
        pytest.param("4.16", (4, 5), marks=ALL),
    ],
)
def test_undo_finishes_after_both_lost_hosts_were_replaced(simulate, release, numbers):
    cluster, etcdtui = simulate(back_up, release=release, machines="none", delays=SHORT_DELAYS)
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].power_off()
    etcdtui.wait(60)
    restore = etcdtui.plan_restore()
    etcdtui.complete(restore)
    for name in (NODE_2, NODE_3):
        cluster.delete_object(NODES, name)
    names = [NODE_1, *(cluster.build_host(number).name for number in numbers)]
    cluster.advance_until(lambda: approve_requests(cluster) or cluster.voting_hosts == names)
    etcdtui.wait(10)
    etcdtui.complete(etcdtui.plan(GuardRequest(*etcdtui.operations.list_guard_reminders())))
    cluster.advance_until(cluster.stays_stable)
    etcdtui.wait(10)

    assert etcdtui.complete(plan_undo(etcdtui, restore)).incomplete == ""
    assert read_wanted_keys(cluster.state) == LATER_KEYS
    assert cluster.voting_hosts == sorted(cluster.nodes.control_plane) == names and cluster.stays_stable()
    assert all(cluster.nodes.is_registered(cluster.hosts[name]) for name in names)


@pytest.mark.parametrize("release", [pytest.param("4.19", marks=CI), pytest.param("4.16", marks=ALL)])
def test_machine_that_is_newer_than_the_backup_needs_a_phrase_and_is_asked_for_at_once(simulate, release):
    cluster, etcdtui = simulate(back_up, release=release, delays=SHORT_DELAYS)
    (backup,) = etcdtui.wait(1).known_backups
    inject(cluster, "machine gone", NODE_3)
    etcdtui.wait(400)
    etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    host = cluster.hosts["masternode4"]
    user = make_user_who_creates_machine(cluster, host)
    etcdtui.complete(etcdtui.plan_restore(backup=backup.stamp), user)
    assert "lose new machines" in list_phrases(user)
    assert cluster.voting_hosts == [NODE_1, NODE_2, host.name]


def make_user_who_creates_machine(cluster, host):
    saved = cluster.machines.find_machine(host)

    def create_machine():
        machine = cluster.create_object(MACHINES, build_machine(saved["metadata"]["name"], saved["spec"]))
        cluster.machines.cloud.adopt_host(machine, host)

    return User().at("machines", StepState.FAILED, create_machine).answers("machines", UserChoice.WAIT)


@pytest.mark.parametrize("release", [pytest.param("4.19", marks=CI), pytest.param("4.16", marks=ALL)])
def test_update_that_a_former_node_held_back_waits_until_a_vote_is_spare(simulate, release):
    cluster, etcdtui = simulate(release=release, delays=SHORT_DELAYS)
    lose_node_in_update(cluster, NODE_3)
    etcdtui.wait(300)
    etcdtui.take_backup()
    (backup,) = etcdtui.wait(1).known_backups
    cluster.set_pool_paused(paused=True)
    etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    events, seen = cluster.machine_config.events, []
    events.clear()
    user = make_user_who_creates_machine(cluster, cluster.hosts["masternode4"])
    user.at("whole", StepState.DONE, lambda: seen.append((cluster.is_pool_paused, *events)))
    etcdtui.complete(etcdtui.plan_restore(backup=backup.stamp), user)
    assert seen == [(True,)] and not cluster.is_pool_paused


@CI
def test_restore_without_a_spare_vote_leaves_the_pool_paused_and_says_so(simulate):
    cluster, etcdtui = simulate(delays=SHORT_DELAYS)
    cluster.machine_config.create_pool()
    etcdtui.take_backup()
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].power_off()
    etcdtui.wait(60)
    finished = etcdtui.complete(etcdtui.plan_restore())
    assert cluster.is_pool_paused and any("pool is paused" in task.message for task in finished.tasks)


@pytest.mark.parametrize("is_address", [True, False], ids=["by address", "by alias"])
def test_node_of_a_host_that_is_off_is_kept_although_its_name_is_unknown(simulate, is_address):
    _, etcdtui = simulate(back_up)
    decision, nodes = etcdtui.plan_restore().decision, etcdtui.wait(10).platform.nodes
    *others, last = decision.others
    node = next(node for node in nodes if node.name == last.node)
    name = node.address if is_address else "rack-7"
    off = replace(last, host=name, node=name, client_url="", reached=False)
    former = replace(node, name="former", address="192.0.2.99")
    context = RunContext(etcdtui.monitor, RunHistory())
    hostless = _list_hostless(context, replace(decision, others=(*others, off)), [*nodes, former])
    assert hostless == ([former] if is_address else [])


def list_retired_host(cluster, etcdtui):
    host = cluster.build_host(4)
    host.power_off()
    etcdtui.monitor.configure_host(host.name)
    etcdtui.wait(60)
    return host.name


def test_host_that_the_running_cluster_does_not_know_is_left_out(simulate):
    cluster, etcdtui = simulate(back_up)
    list_retired_host(cluster, etcdtui)
    decision = etcdtui.plan_restore().decision
    assert sorted(node.host for node in (decision.recovery, *decision.others)) == ALL_NODES


def test_host_without_a_member_must_be_off_while_the_api_is_down_but_is_not_missing(simulate):
    cluster, etcdtui = simulate(lose_quorum, delays=SHORT_DELAYS)
    retired = list_retired_host(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    assert plan.keep_off == (NODE_3, retired) and plan.incomplete == "1 control plane node is missing"
    assert "Redeploy with 2 of 3 members" in {step.phase for step in plan.steps}


@CI
def test_restore_beside_a_retired_host_is_complete_and_turns_the_guard_on(simulate):
    cluster, etcdtui = simulate(back_up, delays=SHORT_DELAYS)
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].is_partitioned = True
    retired = list_retired_host(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    user = User()
    for name in (NODE_2, NODE_3):
        user.at("restore", StepState.DONE, partial(setattr, cluster.hosts[name], "is_partitioned", False))
    finished = etcdtui.complete(plan, user)
    assert plan.keep_off == (retired,) and finished.incomplete == ""
    assert cluster.voting_hosts == ALL_NODES and not cluster.is_guard_off
    assert not [step for step in finished.next_steps if retired in step]
