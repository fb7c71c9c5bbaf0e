"""A replacement goes on, asks again or stops when the cluster changes between its steps."""

import shutil
from dataclasses import replace

import pytest

from etcdtui.lab.object_store import MACHINES
from etcdtui.model.membership.members import Member
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.data import MemberData
from tests.sim.files import DATA, MANIFESTS
from tests.sim.machines import build_machine
from tests.sim.user import User
from tests.support.prechecks.tables import mark_locations_unavailable
from tests.support.procedures.replacements import (
    CRASHING,
    GONE,
    assert_replaced,
    distort_views,
    list_removed_ids,
    list_written,
    make_user,
    planned,
)

CI = pytest.mark.tier("ci")


@pytest.mark.parametrize(
    ("is_mount_point", "prefix"),
    [(False, "/var/lib/etcd-replaced-"), pytest.param(True, "/var/lib/etcd/member-replaced-", marks=CI)],
)
def test_without_ssh_old_data_stays_in_the_data_directory_only_if_that_is_a_mount(
    simulate, is_mount_point, prefix
):
    cluster, etcdtui = simulate(planned(CRASHING), ssh=False)
    host = cluster.hosts[NODE_3]
    host.data_is_mount_point = is_mount_point
    etcdtui.complete(etcdtui.prepared, make_user())
    (kept,) = (path for path, entry in host.files.items() if isinstance(entry, MemberData) and path != DATA)
    assert kept.startswith(prefix) and kept in etcdtui.user.output


@CI
@pytest.mark.parametrize(
    ("step", "state"), [("machine old", StepState.DONE), ("machine shown", StepState.DONE)]
)
def test_replacement_finishes_with_the_machine_that_a_colleague_has_created(simulate, step, state):
    cluster, etcdtui = simulate(planned(GONE))
    user = make_user().at(step, state, lambda: cluster.store.create(MACHINES, build_machine("by-hand")))
    etcdtui.complete(etcdtui.prepared, user)
    assert_replaced(cluster, etcdtui)
    assert not list_written(cluster, "create") and "machine created" not in user.output


@CI
def test_replacement_finishes_if_a_colleague_removes_the_stopped_member(simulate):
    cluster, etcdtui = simulate(planned(CRASHING, "stop"))
    cluster.remove_member(NODE_3)
    assert etcdtui.resume(etcdtui.prepared, make_user()).ending is Ending.DONE
    assert_replaced(cluster, etcdtui, removed_ids=())


def test_replacement_that_loses_quorum_says_how_to_start_the_stopped_member(simulate):
    cluster, etcdtui = simulate(planned(CRASHING, "stop"))
    cluster.hosts[NODE_2].power_off()
    etcdtui.resume(etcdtui.prepared, make_user())
    *_, source, target = etcdtui.user.questions[-1].message.split()
    assert source in cluster.hosts[NODE_3].files and target == MANIFESTS["etcd"]


@CI
@pytest.mark.parametrize(("choice", "removed_ids"), [(UserChoice.STOP, []), (UserChoice.PROCEED, ["a3"])])
def test_removal_is_confirmed_again_if_the_backup_is_deleted_before_it(simulate, choice, removed_ids):
    cluster, etcdtui = simulate(planned(GONE))
    user = User().answers("remove", UserChoice.PROCEED, choice)
    user.at("right one", StepState.DONE, lambda: shutil.rmtree(etcdtui.monitor.backup_locations.directory))
    etcdtui.run(etcdtui.prepared, user)
    assert [question.step for question in user.questions if question.gate and question.gate.has_changed] == [
        "remove"
    ]
    assert list_removed_ids(cluster) == removed_ids


@CI
def test_dead_learner_can_be_removed_although_the_operator_does_not_name_it(simulate):
    cluster, etcdtui = simulate()
    urls = (("https://192.168.50.9:2380",), ("https://192.168.50.9:2379",))
    cluster.etcd.quorum.commit(
        members=(*cluster.state.members, Member(0xB9, "masternode9", *urls, learner=True))
    )
    etcdtui.wait(600)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xB9)), make_user())
    assert_replaced(cluster, etcdtui, removed_ids=("b9",))


@CI
def test_api_outage_during_the_rollout_after_the_removal_is_waited_out(simulate):
    cluster, etcdtui = simulate(planned(CRASHING))

    def interrupt_api():
        cluster.api.is_unreachable = True
        etcdtui.runtime.sleep(200)
        cluster.api.is_unreachable = False

    etcdtui.run(etcdtui.prepared, make_user().kill_at("remove", StepState.VERIFYING))
    cluster.advance_until(lambda: cluster.operators.rollout.target)
    etcdtui.wait(30)
    user = make_user().at(
        "remove", StepState.DONE, lambda: etcdtui.runtime.start_thread("outage", interrupt_api)
    )
    assert etcdtui.resume(etcdtui.prepared, user).ending is Ending.DONE
    assert ("secrets", StepState.DONE) in user.states


@CI
@pytest.mark.parametrize(("seconds", "is_asked"), [(60, False), (600, True)])
def test_only_a_lasting_outage_of_the_backup_location_is_asked_about(simulate, seconds, is_asked):
    _, etcdtui = simulate(planned(GONE))

    def start_outage():
        end = etcdtui.runtime.now() + seconds
        distort_views(
            etcdtui,
            lambda view: (
                replace(view, locations=mark_locations_unavailable(view)) if view.now < end else view
            ),
        )

    user = User().at("right one", StepState.DONE, start_outage)
    etcdtui.complete(etcdtui.prepared, user)
    assert any(question.gate and question.gate.has_changed for question in user.questions) is is_asked


@CI
def test_journal_of_an_undisturbed_removal_does_not_advise_a_new_plan(simulate):
    _, etcdtui = simulate(planned(GONE, "remove"))
    reasons = [entry.get_text("reason") for entry in etcdtui.journal.read_run(etcdtui.prepared.id).entries]
    assert any("still in the member list" in reason for reason in reasons)
    assert not any("Plan again" in reason for reason in reasons)
