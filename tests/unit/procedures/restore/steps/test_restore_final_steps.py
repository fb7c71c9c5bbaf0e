"""The last steps of a restore: sampled keys, a test write, pods and operators, stale watches, the report."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.etcd.commands import ClientAccess
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, OperatorFacts, PodFacts
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.engine.remaining_tasks import NEXT_STEPS_FACT, read_tasks
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps import report
from etcdtui.procedures.restore.steps.checks import check_etcd, check_keys, final_checks, stale_watches
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
)
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.restore.etcdctl_responses import (
    BUMPED_REVISION,
    make_decision_for_first_node,
    register_bumped_revision,
)
from tests.support.restore.final_step_context import FakeContextWithRevisions, evaluate_watchers_step
from tests.support.restore.quorum_builders import make_quorum_decision, make_quorum_survey
from tests.support.restore.sandbox import FakeReporter


@pytest.fixture
def restored_member(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> tuple[RestoreDecision, FakeRunner, FakeContext]:
    decision = make_decision_for_first_node()
    (tmp_path / decision.backup.snapshot.name).write_bytes(REAL_SNAPSHOTS["3.5.1"])
    decision = replace(decision, backup=replace(decision.backup, host="", directory=str(tmp_path)))
    runner = FakeRunner(decision.recovery.host)
    for module in (check_etcd, check_keys, final_checks):
        monkeypatch.setattr(module, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    return decision, runner, FakeContext(make_healthy_view(), runner)


def run_local_work(step: Step, context: FakeContext) -> tuple[CheckResult, list[str]]:
    assert isinstance(step.action, LocalWork)
    reporter = FakeReporter()
    return step.action.run(cast(StepContext, context), cast(Reporter, reporter)), reporter.lines


# -- sampled keys


def list_snapshot_keys(decision: RestoreDecision) -> list[Any]:
    with SnapshotReader(Path(decision.backup.directory) / decision.backup.snapshot.name) as contents:
        return list(contents.iter_live_keys())


def register_key_responses(
    runner: FakeRunner,
    decision: RestoreDecision,
    *,
    revision_offset: int = 0,
    missing: bool = False,
    affected_count: int = 99,
) -> None:
    """Respond to key lookups. The first ``affected_count`` keys have a wrong revision or are missing."""
    runner.on(
        "get", "--limit=1", out=json.dumps({"header": {}, "kvs": [], "count": decision.backup.live_keys})
    )
    for number, entry in enumerate(list_snapshot_keys(decision)):
        is_affected = number < affected_count
        revision = entry.revision[0] + (revision_offset if is_affected else 0)
        kvs = [] if missing and is_affected else [{"key": "eA==", "mod_revision": revision, "version": 1}]
        runner.on("get", entry.text, out=json.dumps({"header": {}, "kvs": kvs, "count": len(kvs)}))


def test_sampled_snapshot_keys_are_looked_up_without_their_values(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    live_keys = list_snapshot_keys(decision)
    decision = replace(decision, backup=replace(decision.backup, live_keys=len(live_keys)))
    register_key_responses(runner, decision)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    chosen = check_keys.pick_sample_entries(live_keys, total=len(live_keys))
    assert result.allowed and f"{len(chosen)} keys in etcd on masternode1 match the backup" in result.reason
    assert len(runner.commands) == len(chosen) + 1 > 2
    assert all("--keys-only" in argv and "--rev=800" in argv for argv in runner.commands)


def test_key_comparison_fails_for_a_missing_or_changed_key(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    register_key_responses(runner, decision, missing=True)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    assert not result.allowed and "is in the backup, but not in etcd" in result.reason
    register_key_responses(runner, decision, revision_offset=1)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    assert not result.allowed and "not the backup's data" in result.reason


@pytest.mark.parametrize(("timeout", "is_allowed"), [(120.0, True), (0.0, False)])
def test_key_comparison_finds_the_new_container_of_a_replaced_pod_unless_the_time_is_up(
    restored_member, monkeypatch, timeout, is_allowed
):
    decision, runner, context = restored_member
    register_key_responses(runner, decision)
    runner.on("get", "--keys-only", "old", status=1, err="container old is not created or running")
    containers = iter(("old", "new"))
    monkeypatch.setattr(
        check_keys, "find_recovery_etcd_access", lambda *_: ClientAccess(container=next(containers))
    )
    monkeypatch.setattr(check_keys, "RETRY_INTERVAL", 0.0)
    monkeypatch.setattr(check_keys, "RESTART_TIMEOUT", timeout)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    assert result.allowed == is_allowed
    assert ("match the backup" if is_allowed else "is not created or running") in result.reason


def test_keys_are_looked_up_at_the_bumped_revision(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    live_keys = len(list_snapshot_keys(decision))
    decision = replace(decision, backup=replace(decision.backup, live_keys=live_keys))
    register_key_responses(runner, decision)
    register_bumped_revision(decision, runner, live_keys)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    looked_up = [argv for argv in runner.commands if "get" in argv and "--limit=1" not in argv]
    assert result.allowed and "8 keys in etcd on masternode1 match the backup." in result.reason
    assert looked_up and all(f"--rev={BUMPED_REVISION}" in argv for argv in looked_up)
    register_key_responses(runner, decision, revision_offset=1, affected_count=1)
    register_bumped_revision(decision, runner, live_keys)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    assert not result.allowed and "not the backup's data" in result.reason


def test_key_comparison_tolerates_keys_changed_since_the_restore_unless_no_key_matches(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    live_keys = len(list_snapshot_keys(decision))
    decision = replace(
        decision, bump=False, etcd_only=True, backup=replace(decision.backup, live_keys=live_keys)
    )
    register_key_responses(runner, decision, revision_offset=1, affected_count=1)
    register_bumped_revision(decision, runner, live_keys, revision=15_000)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    assert result.allowed and "1 may have changed since" in result.reason
    register_key_responses(runner, decision, missing=True)
    register_bumped_revision(decision, runner, live_keys, revision=15_000)
    result, _ = run_local_work(check_keys.make_compare_keys_step(decision), context)
    assert not result.allowed and "None of the sampled keys matches" in result.reason


def test_samples_are_spread_over_the_whole_snapshot() -> None:
    from etcdtui.etcd.snapshot.contents import LiveKey

    many = [LiveKey(f"/k/{n:04}".encode(), (n, 0), 1) for n in range(1000)]
    chosen = check_keys.pick_sample_entries(many, total=1000)
    assert len(chosen) == check_keys.SAMPLE_KEY_COUNT
    assert chosen[0] is many[0] and chosen[-1] is many[-1] and many[400] < chosen[4] < many[700]
    assert check_keys.pick_sample_entries(many[:3], total=3) == many[:3]
    assert check_keys.pick_sample_entries([LiveKey(b"\xff\x00", (1, 0), 1)], total=1) == []


# -- a write


def test_write_check_puts_gets_and_deletes_a_key(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    (step,) = [s for s in final_checks.make_final_check_steps(decision) if s.key == "write"]
    runner.on("put", out="{}")
    runner.on("get", out='{"count":1}')
    runner.on("del", out='{"deleted":1}')
    result, log_lines = run_local_work(step, context)
    assert result.allowed and [line.split()[0] for line in log_lines] == ["put", "get", "del"]
    runner.on("put", status=1, err="Error: etcdserver: mvcc: database space exceeded\n")
    result, _ = run_local_work(step, context)
    assert not result.allowed and "failed to run “put " in result.reason and "space exceeded" in result.reason
    runner.on("put", out="{}")
    runner.on("get", out="{}")
    result, _ = run_local_work(step, context)
    assert not result.allowed and "but was not found there" in result.reason


# -- pods and operators


def test_unready_pods_and_unstable_operators_are_named() -> None:
    decision = make_decision_for_first_node()
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NODE_NAMES)
    calm = tuple(
        OperatorFacts(n, True, False, False)
        for n in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
    )
    stable_view = make_healthy_view(api=make_api_reading(pods=pods, operators=calm))
    assert final_checks.describe_unready_pods_and_operators(decision, stable_view) == ""
    short = replace(pods[1], ready=3)
    message = final_checks.describe_unready_pods_and_operators(
        decision, make_healthy_view(api=make_api_reading(pods=(pods[0], short, pods[2]), operators=calm))
    )
    assert message == "etcd pods not ready: masternode2 3/4."
    busy = (replace(calm[0], progressing=True), *calm[1:3], replace(calm[3], available=False))
    message = final_checks.describe_unready_pods_and_operators(
        decision, make_healthy_view(api=make_api_reading(pods=pods, operators=busy))
    )
    assert message == "Operators are not stable: etcd is progressing and kube-scheduler is not available."


def test_single_voter_passes_the_final_check_only_while_the_other_hosts_are_off(
    restored_member: tuple[RestoreDecision, FakeRunner, FakeContext],
) -> None:
    decision, runner, context = restored_member
    decision = replace(decision, others=tuple(replace(node, reached=False) for node in decision.others))
    members = make_healthy_view().members.value
    assert members is not None
    alone = tuple(m for m in members.members if m.name == decision.recovery.node)
    calm = tuple(OperatorFacts(n, True, False, False) for n in CONTROL_PLANE_OPERATORS)
    pods = (PodFacts("etcd-one", decision.recovery.node, 4, 4, "Running"),)
    context.current_view = make_healthy_view(
        members=Reading(replace(members, members=alone), NOW - 1),
        api=make_api_reading(pods=pods, operators=calm),
    )
    runner.on("alarm", out=json.dumps({"header": {}}))
    (step,) = [s for s in final_checks.make_final_check_steps(decision) if s.key == "whole"]
    assert step.goal is not None
    verdict = step.goal.check(cast(StepContext, context))
    assert verdict.allowed, verdict.reason
    assert "the control plane has 3 nodes" in verdict.reason
    everybody = replace(decision, others=tuple(replace(node, reached=True) for node in decision.others))
    (step,) = [s for s in final_checks.make_final_check_steps(everybody) if s.key == "whole"]
    assert step.goal is not None and not step.goal.check(cast(StepContext, context)).allowed


def test_degraded_operator_is_tolerated_while_a_host_is_off() -> None:
    decision = make_decision_for_first_node()
    decision = replace(decision, others=(replace(decision.others[0], reached=False), *decision.others[1:]))
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NODE_NAMES)
    at_work = OperatorFacts("etcd", True, True, True)
    assert (
        final_checks.describe_unready_pods_and_operators(
            decision, make_healthy_view(api=make_api_reading(pods=pods, operators=(at_work,)))
        )
        == ""
    )
    away = replace(at_work, available=False)
    message = final_checks.describe_unready_pods_and_operators(
        decision, make_healthy_view(api=make_api_reading(pods=pods, operators=(away,)))
    )
    assert message == "Operators are not stable: etcd is not available."


# -- stale watches


def test_clients_must_be_restarted_after_a_restore_without_a_revision_bump() -> None:
    decision = replace(make_decision_for_first_node(), highest_revision=10_000)
    context = FakeContextWithRevisions(etcd=decision.backup.revision + 3, safe=10_400)
    assert max(e.status.value.revision for e in context.view().endpoints if e.status.value) < 10_000
    for planned_revision in (10_000, 10):  # rollouts have written past the revision known at planning
        must_restart, message = evaluate_watchers_step(
            replace(decision, highest_revision=planned_revision), context
        )
        assert must_restart and "10,400" in message
        assert "not raised" in message and message.startswith("etcd was first seen again at revision ")
    tasks = " ".join(final_checks.list_remaining_tasks(decision, cast(StepContext, context)))
    assert "Operators: delete" in tasks and "Kubelets: " in tasks


def test_quorum_restore_reports_its_result_and_warns_about_reused_revisions() -> None:
    decision = make_quorum_decision(make_quorum_survey(900, 950, 900))
    decision = replace(decision, accept=(AcceptableRisk("unknown", "", "", "go on"),))
    context = FakeContextWithRevisions(etcd=1017, safe=950)
    (step,) = [s for s in final_checks.make_final_check_steps(decision, ends_run=True) if s.key == "watchers"]
    result = step.prechecks[0](cast(StepContext, context))
    assert result.reason.startswith(
        f"{decision.cluster} continues with the data of {decision.recovery.host}. 3/3"
    )
    assert decision.safety_copy in result.facts[NEXT_STEPS_FACT][-1]
    assert step.make_gate is None and "Restart clients" in result.facts[NEXT_STEPS_FACT][0]
    reason = stale_watches.assess_stale_watches(decision, cast(StepContext, context)).explanation
    assert "new writes may reuse old revisions" in reason and "not raised" not in reason


def test_clients_need_no_restart_after_a_revision_bump() -> None:
    decision = replace(make_decision_for_first_node(), highest_revision=10_000)
    must_restart, message = evaluate_watchers_step(
        decision, FakeContextWithRevisions(etcd=decision.backup.revision + 1_000_000, safe=10_400)
    )
    assert not must_restart and stale_watches.CLIENTS_UP_TO_DATE_NOTE in message


def test_clients_must_be_restarted_if_the_restored_revision_is_unknown() -> None:
    must_restart, message = evaluate_watchers_step(
        replace(make_decision_for_first_node(), highest_revision=10_000),
        FakeContextWithRevisions(safe=10_400),
    )
    assert must_restart and "unknown revision" in message


def test_quorum_restore_from_the_member_with_the_newest_data_needs_no_client_restart() -> None:
    decision = make_quorum_decision(make_quorum_survey(900, 950, 900))
    must_restart, _ = evaluate_watchers_step(decision, FakeContextWithRevisions(etcd=951, safe=950))
    assert not must_restart
    must_restart, _ = evaluate_watchers_step(
        replace(decision, highest_revision=980), FakeContextWithRevisions(etcd=951, safe=950)
    )
    assert must_restart


# -- the report


def test_report_lists_the_old_data_and_is_readable_only_by_its_owner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    decision = replace(make_decision_for_first_node(), highest_revision=10_000)
    step = report.make_backup_and_report_steps("restore-1", decision)[-1]
    result, _ = run_local_work(step, FakeContextWithRevisions())
    (path,) = tmp_path.rglob("restore-prod-*.md")
    *clients, owners, old_data = result.facts[NEXT_STEPS_FACT]
    assert "Routers: delete their pods in openshift-ingress." in clients
    assert result.allowed and str(path) in owners and "check what was written" in owners
    assert decision.safety_copy in old_data
    assert path.stat().st_mode & 0o077 == 0 and path.parent.stat().st_mode & 0o077 == 0
    text = path.read_text()
    assert decision.safety_copy in text and all(
        decision.get_moved_data_path(m) in text for m in decision.reachable_others
    )
    assert text.count("- [ ] ") == len(report.APPLICATION_OWNER_CHECKLIST)


def test_a_new_backup_is_taken_on_the_recovery_host_and_goes_into_every_store() -> None:
    decision = replace(make_decision_for_first_node(), stores=("nexus",), newest="2026-09-21_020000")
    steps = report.make_backup_and_report_steps("restore-1", decision)
    assert "store nexus" in {step.key for step in steps}
    take = next(step for step in steps if step.key == "take")
    assert take.host == decision.recovery.host and take.already_done is None and not take.gate.prompt


def test_no_backup_is_offered_while_a_host_is_off() -> None:
    decision = make_decision_for_first_node()
    decision = replace(
        decision, others=(replace(decision.others[0], reached=False), *decision.others[1:]), guard=True
    )
    assert "take" not in {step.key for step in report.make_backup_and_report_steps("restore-1", decision)}
    context = cast(StepContext, FakeContextWithRevisions())
    context.current_view = make_healthy_view(
        endpoints=(make_endpoint(1), make_down_endpoint(2), make_endpoint(3)), api=Reading()
    )
    tasks = read_tasks(final_checks.report_remaining_tasks(decision, context))
    steps = [task.message for task in (*tasks[:2], next(task for task in tasks if task.is_later))]
    assert steps == [
        "Keep masternode2 off: the old data must not start again.",
        "Run :replace masternode2 to replace it.",
        "Press b to take a backup once all members are back.",
    ]
    assert final_checks.list_remaining_tasks(decision, context)[:3] == steps
