"""After the script, etcd must respond, be the only member, and have the keys of the backup."""

from __future__ import annotations

from dataclasses import replace
from typing import cast

import pytest

from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.operators import get_redeployment_reason
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps import bring_up_api, check_etcd, final_checks, rollout
from tests.procedures import FakeRunner, FakeWorld
from tests.support.operated_cluster import OperatedCluster
from tests.support.restore.back import decided, member_list, raised, status
from tests.support.restore.plan import lost
from tests.views import NAMES, NOW, endpoint, gone, healthy


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> tuple[RestoreDecision, FakeRunner, FakeWorld]:
    """The recovery host as it should be after a restore."""
    told = decided()
    runner = FakeRunner(told.recovery.host)
    monkeypatch.setattr(check_etcd, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    runner.on("member", "list", out=member_list(told.recovery.node))
    runner.on("endpoint", "status", out=status(told))
    runner.on("get", "--limit=1", out='{"header":{},"kvs":[{"key":"YQ=="}],"more":true,"count":700}')
    return told, runner, FakeWorld(healthy(), runner)


def verdict(told: RestoreDecision, context: FakeWorld) -> CheckResult:
    return check_etcd.check_backup_restored(told)(cast(StepContext, context))


def test_one_member_with_exactly_the_keys_of_the_backup(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    found = verdict(told, context)
    assert found.allowed and "all 700 keys of the backup" in found.reason
    assert any("--rev=800" in argv for argv in runner.ran)


def test_what_was_written_after_the_plan_was_seen_too(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    runner.on("endpoint", "status", out=status(told, revision=1_000))
    assert "the highest revision seen before was 900" in verdict(told, context).reason
    context.ended["safe"] = CheckResult(True, "", {"revision": 1_400})
    assert "the highest revision seen before" not in verdict(told, context).reason


def test_anything_else_is_not_the_backup(asked: tuple[RestoreDecision, FakeRunner, FakeWorld]) -> None:
    told, runner, context = asked
    runner.on("get", "--limit=1", out='{"header":{},"count":699}')
    assert "has 699 keys, but the backup has 700" in verdict(told, context).reason
    runner.on("endpoint", "status", out=status(told, revision=799))
    assert "is at revision 799, but the backup is at 800" in verdict(told, context).reason
    runner.on("endpoint", "status", out=status(told, leader=0))
    assert "no leader yet" in verdict(told, context).reason
    runner.on("member", "list", out=member_list("masternode7"))
    assert "should be the only member" in verdict(told, context).reason
    runner.on("member", "list", status=1, err="Error: context deadline exceeded\n")
    assert "is not responding yet" in verdict(told, context).reason
    assert not verdict(told, context).allowed


def test_where_the_revision_is_compacted_already_the_keys_are_not_claimed(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    runner.on("get", "--limit=1", status=1, err="etcdserver: mvcc: required revision has been compacted")
    told = replace(told, bump=False)
    found = verdict(told, context)
    assert found.allowed and "keys" not in found.reason


def test_where_the_revision_was_raised_the_keys_are_counted_at_the_raised_one(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    assert told.bump
    raised(told, runner, 700)
    found = verdict(told, context)
    assert (
        found.allowed
        and "all 700 keys of the backup; the highest revision seen before was 900" in found.reason
    )
    assert "revision 1,000,000,812" in found.reason
    raised(told, runner, 699)
    found = verdict(told, context)
    assert not found.allowed and "has 699 keys, but the backup has 700" in found.reason


def test_by_how_much_another_script_raises_it_is_not_known_so_nothing_is_called_wrong(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    told = replace(told, bump=False, etcd_only=True)
    raised(told, runner, 700, to=15_000)
    assert "all 700 keys of the backup" in verdict(told, context).reason
    raised(told, runner, 699, to=15_000)
    found = verdict(told, context)
    assert found.allowed and "keys" not in found.reason
    runner.on("watch", "--rev=800", status=1, err="Error: context deadline exceeded\n")
    assert verdict(told, context).allowed and "keys" not in verdict(told, context).reason


# -- rollouts


def redeploy(decision: RestoreDecision, cluster: OperatedCluster) -> CheckResult:
    step = next(s for s in rollout.make_rollout_steps(decision) if s.key == "redeploy etcd")
    return cluster.run_step(step)[0]


def test_a_rollout_is_done_when_every_node_has_a_newer_revision() -> None:
    decision, cluster = decided(), OperatedCluster("4.16")
    assert redeploy(decision, cluster).allowed
    assert cluster.rollout.current == dict.fromkeys(NAMES, 8)
    assert get_redeployment_reason(cluster.get(ETCD_PATH)) == f"recovery-{decision.stamp}-from-7"


def test_it_is_asked_for_once_also_after_an_interruption() -> None:
    decision, cluster = decided(), OperatedCluster("4.16")
    assert redeploy(decision, cluster).allowed and redeploy(decision, cluster).allowed
    assert cluster.rollout.latest == 8 and cluster.stays_calm()


def test_nodes_that_are_off_are_not_waited_for() -> None:
    decision, cluster = decided(), OperatedCluster("4.16")
    decision = replace(decision, others=tuple(replace(m, reached=False) for m in decision.others))
    cluster.restore(dead=NAMES[1:])
    cluster.turn_guard(off=True)
    assert redeploy(decision, cluster).allowed
    assert cluster.rollout.latest > 7 and cluster.events == []


# -- the end


def test_what_is_left_for_people_is_named() -> None:
    told = replace(decided(), highest_revision=10_000)
    context = cast(StepContext, FakeWorld(healthy()))
    said = " ".join(final_checks.list_remaining_tasks(told, context))
    assert "operators (delete their pods" in said and "routers" in said
    assert told.safety_copy in said and all(told.get_moved_data_path(m) in said for m in told.others)
    gone_ones = tuple(replace(m, reached=False) for m in told.others)
    assert "with empty disks, one at a time. Keep them off" in " ".join(
        final_checks.list_remaining_tasks(
            replace(told, others=gone_ones), cast(StepContext, FakeWorld(lost()))
        )
    )


def test_it_is_not_over_while_a_member_is_missing() -> None:
    (step,) = [s for s in final_checks.make_final_check_steps(decided()) if s.key == "whole"]
    assert step.goal is not None
    context = FakeWorld(healthy(endpoints=(endpoint(1), gone(2), endpoint(3)), now=NOW))
    found = step.goal.check(cast(StepContext, context))
    assert not found.allowed and "not healthy yet" in found.reason


# -- the API, when etcdtui has no kubeconfig


@pytest.mark.parametrize(
    ("status_code", "said", "allowed", "words"),
    [
        (0, "ok\n", True, "is ready"),
        (
            1,
            "The connection to the server localhost:6443 was refused\n",
            False,
            "not ready yet: The connection",
        ),
        (1, "", False, "no reason given"),
        (0, "not asked\n", True, "could not be checked"),
    ],
)
def test_the_api_is_back_when_its_server_says_so(
    status_code: int, said: str, allowed: bool, words: str
) -> None:
    told = replace(decided(), api=False)
    runner = FakeRunner(told.recovery.host)
    runner.on("etcdtui-restore-state", out="state\nrunning kube-apiserver\nend\n")
    runner.on("etcdtui-api-ready", status=status_code, out=said)
    step = next(s for s in bring_up_api.make_bring_up_steps(told) if s.key == "api")
    assert step.goal is not None
    found = step.goal.check(cast(StepContext, FakeWorld(healthy(), runner)))
    assert found.allowed is allowed and words in found.reason
