"""After the script, etcd must respond, be the only member, and have the keys of the backup."""

from dataclasses import replace
from typing import cast

import pytest

from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps.checks import check_etcd, final_checks
from tests.support.clusters.views import NOW, make_down_endpoint, make_endpoint, make_healthy_view
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.builders import make_view_without_quorum
from tests.support.restore.etcdctl_responses import (
    format_endpoint_status,
    format_member_list,
    make_decision_for_first_node,
    register_bumped_revision,
)


@pytest.fixture
def restored_member(monkeypatch: pytest.MonkeyPatch) -> tuple[RestoreDecision, FakeRunner, FakeContext]:
    """The recovery host as it should be after a restore."""
    decision = make_decision_for_first_node()
    runner = FakeRunner(decision.recovery.host)
    monkeypatch.setattr(check_etcd, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    runner.on("member", "list", out=format_member_list(decision.recovery.node))
    runner.on("endpoint", "status", out=format_endpoint_status(decision))
    runner.on("get", "--limit=1", out='{"header":{},"kvs":[{"key":"YQ=="}],"more":true,"count":700}')
    return decision, runner, FakeContext(make_healthy_view(), runner)


def check_restored(decision: RestoreDecision, context: FakeContext) -> CheckResult:
    return check_etcd.check_backup_restored(decision)(cast(StepContext, context))


def test_check_passes_for_a_single_member_with_all_keys_of_the_backup(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    result = check_restored(decision, context)
    assert result.allowed and "all 700 keys of the backup" in result.reason
    assert any("--rev=800" in argv for argv in runner.commands)


def test_highest_known_revision_includes_writes_made_after_planning(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    runner.on("endpoint", "status", out=format_endpoint_status(decision, revision=1_000))
    assert "the highest revision seen before was 900" in check_restored(decision, context).reason
    context.step_results["safe"] = CheckResult(True, "", {"revision": 1_400})
    assert "the highest revision seen before" not in check_restored(decision, context).reason


def test_check_fails_for_a_wrong_key_count_revision_or_member_or_without_a_leader(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    runner.on("get", "--limit=1", out='{"header":{},"count":699}')
    assert "has 699 keys, but the backup has 700" in check_restored(decision, context).reason
    runner.on("endpoint", "status", out=format_endpoint_status(decision, revision=799))
    assert "is at revision 799, but the backup is at 800" in check_restored(decision, context).reason
    runner.on("endpoint", "status", out=format_endpoint_status(decision, leader=0))
    assert "no leader yet" in check_restored(decision, context).reason
    runner.on("member", "list", out=format_member_list("masternode7"))
    assert "should be the only member" in check_restored(decision, context).reason
    runner.on("member", "list", status=1, err="Error: context deadline exceeded\n")
    assert "is not responding yet" in check_restored(decision, context).reason
    assert not check_restored(decision, context).allowed
    runner.on("member", "list", status=1, err="dial tcp 10.0.0.1:2379: connect: connection refused\n")
    assert check_restored(decision, context).reason.endswith("not responding yet. Its port is still closed.")


def test_key_count_is_not_reported_if_the_revision_is_already_compacted(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    runner.on("get", "--limit=1", status=1, err="etcdserver: mvcc: required revision has been compacted")
    decision = replace(decision, bump=False)
    result = check_restored(decision, context)
    assert result.allowed and "keys" not in result.reason


def test_keys_are_counted_at_the_bumped_revision(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    assert decision.bump
    register_bumped_revision(decision, runner, 700)
    result = check_restored(decision, context)
    assert (
        result.allowed
        and "all 700 keys of the backup; the highest revision seen before was 900" in result.reason
    )
    assert "revision 1,000,000,812" in result.reason
    register_bumped_revision(decision, runner, 699)
    result = check_restored(decision, context)
    assert not result.allowed and "has 699 keys, but the backup has 700" in result.reason


def test_key_count_mismatch_is_tolerated_if_the_size_of_the_bump_is_unknown(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    decision = replace(decision, bump=False, etcd_only=True)
    register_bumped_revision(decision, runner, 700, revision=15_000)
    assert "all 700 keys of the backup" in check_restored(decision, context).reason
    register_bumped_revision(decision, runner, 699, revision=15_000)
    result = check_restored(decision, context)
    assert result.allowed and "keys" not in result.reason
    runner.on("watch", "--rev=800", status=1, err="Error: context deadline exceeded\n")
    assert (
        check_restored(decision, context).allowed and "keys" not in check_restored(decision, context).reason
    )


# -- the end


def test_remaining_manual_tasks_are_listed() -> None:
    decision = replace(make_decision_for_first_node(), highest_revision=10_000)
    context = cast(StepContext, FakeContext(make_healthy_view()))
    tasks = " ".join(final_checks.list_remaining_tasks(decision, context))
    assert "Operators: delete their pods" in tasks and "Routers" in tasks
    assert decision.safety_copy in tasks and all(
        decision.get_moved_data_path(m) in tasks for m in decision.others
    )
    unreachable = tuple(replace(m, reached=False) for m in decision.others)
    assert "Keep masternode2 and masternode3 off" in " ".join(
        final_checks.list_remaining_tasks(
            replace(decision, others=unreachable), cast(StepContext, FakeContext(make_view_without_quorum()))
        )
    )


def test_final_check_fails_while_a_member_is_down() -> None:
    (step,) = [
        s for s in final_checks.make_final_check_steps(make_decision_for_first_node()) if s.key == "whole"
    ]
    assert step.goal is not None
    context = FakeContext(
        make_healthy_view(endpoints=(make_endpoint(1), make_down_endpoint(2), make_endpoint(3)), now=NOW)
    )
    result = step.goal.check(cast(StepContext, context))
    assert not result.allowed and "not healthy yet" in result.reason
