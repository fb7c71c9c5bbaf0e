"""The last steps of a restore: sampled keys, a test write, pods and operators, stale watches, the report."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.etcd.commands import ClientAccess
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, OperatorFacts, PodFacts
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import NEXT_STEPS_FACT, LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.steps import check_etcd, check_keys, final_checks, report, stale_watches
from etcdtui.procedures.states import GateKind
from tests.procedures import FakeRunner, FakeWorld
from tests.snapshotfiles import REAL
from tests.support.restore.back import RAISED, decided, raised
from tests.support.restore.end import Found, watchers
from tests.support.restore.quorum import decided as quorum
from tests.support.restore.quorum import seen
from tests.support.restore.steps import Quiet
from tests.views import NAMES, NOW, api, endpoint, gone, healthy


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> tuple[RestoreDecision, FakeRunner, FakeWorld]:
    told = decided()
    (tmp_path / told.backup.snapshot.name).write_bytes(REAL["3.5.1"])
    told = replace(told, backup=replace(told.backup, host="", directory=str(tmp_path)))
    runner = FakeRunner(told.recovery.host)
    for module in (check_etcd, check_keys, final_checks):
        monkeypatch.setattr(module, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    return told, runner, FakeWorld(healthy(), runner)


def work(step: Step, context: FakeWorld) -> tuple[CheckResult, list[str]]:
    assert isinstance(step.action, LocalWork)
    quiet = Quiet()
    return step.action.run(cast(StepContext, context), cast(Reporter, quiet)), quiet.said


# -- sampled keys


def entries(told: RestoreDecision) -> list[Any]:
    with SnapshotReader(Path(told.backup.directory) / told.backup.snapshot.name) as contents:
        return list(contents.iter_live_keys())


def answering(
    runner: FakeRunner, told: RestoreDecision, *, off: int = 0, without: bool = False, many: int = 99
) -> None:
    """Respond to key lookups. The first ``affected_count`` keys have a wrong revision or are missing."""
    runner.on("get", "--limit=1", out=json.dumps({"header": {}, "kvs": [], "count": told.backup.live_keys}))
    for number, entry in enumerate(entries(told)):
        other = number < many
        revision = entry.revision[0] + (off if other else 0)
        kvs = [] if without and other else [{"key": "eA==", "mod_revision": revision, "version": 1}]
        runner.on("get", entry.text, out=json.dumps({"header": {}, "kvs": kvs, "count": len(kvs)}))


def test_sampled_keys_of_the_snapshot_are_looked_up_without_their_values(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    living = entries(told)
    told = replace(told, backup=replace(told.backup, live_keys=len(living)))
    answering(runner, told)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    chosen = check_keys.pick_sample_entries(living, total=len(living))
    assert found.allowed and f"{len(chosen)} keys in etcd on masternode1 match the backup" in found.reason
    assert len(runner.ran) == len(chosen) + 1 > 2
    assert all("--keys-only" in argv and "--rev=800" in argv for argv in runner.ran)


def test_a_key_that_is_not_there_or_another_one_is_not_the_backup(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    answering(runner, told, without=True)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    assert not found.allowed and "is in the backup, but not in etcd" in found.reason
    answering(runner, told, off=1)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    assert not found.allowed and "not the backup's data" in found.reason


def test_where_the_revision_was_raised_they_are_looked_up_at_the_raised_one(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    living = len(entries(told))
    told = replace(told, backup=replace(told.backup, live_keys=living))
    answering(runner, told)
    raised(told, runner, living)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    looked_up = [argv for argv in runner.ran if "get" in argv and "--limit=1" not in argv]
    assert found.allowed and "8 keys in etcd on masternode1 match the backup." in found.reason
    assert looked_up and all(f"--rev={RAISED}" in argv for argv in looked_up)
    answering(runner, told, off=1, many=1)
    raised(told, runner, living)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    assert not found.allowed and "not the backup's data" in found.reason


def test_what_may_have_been_written_since_is_no_proof_against_the_backup_unless_it_is_all(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    living = len(entries(told))
    told = replace(told, bump=False, etcd_only=True, backup=replace(told.backup, live_keys=living))
    answering(runner, told, off=1, many=1)
    raised(told, runner, living, to=15_000)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    assert found.allowed and "1 may have changed since" in found.reason
    answering(runner, told, without=True)
    raised(told, runner, living, to=15_000)
    found, _ = work(check_keys.make_compare_keys_step(told), context)
    assert not found.allowed and "None of the sampled keys matches" in found.reason


def test_samples_are_spread_over_the_whole_snapshot() -> None:
    from etcdtui.etcd.snapshot.contents import LiveKey

    many = [LiveKey(f"/k/{n:04}".encode(), (n, 0), 1) for n in range(1000)]
    chosen = check_keys.pick_sample_entries(many, total=1000)
    assert len(chosen) == check_keys.SAMPLE_KEY_COUNT
    assert chosen[0] is many[0] and chosen[-1] is many[-1] and many[400] < chosen[4] < many[700]
    assert check_keys.pick_sample_entries(many[:3], total=3) == many[:3]
    assert check_keys.pick_sample_entries([LiveKey(b"\xff\x00", (1, 0), 1)], total=1) == []


# -- a write


def test_a_key_is_written_read_and_deleted(asked: tuple[RestoreDecision, FakeRunner, FakeWorld]) -> None:
    told, runner, context = asked
    (step,) = [s for s in final_checks.make_final_check_steps(told) if s.key == "write"]
    runner.on("put", out="{}")
    runner.on("get", out='{"count":1}')
    runner.on("del", out='{"deleted":1}')
    found, said = work(step, context)
    assert found.allowed and [line.split()[0] for line in said] == ["put", "get", "del"]
    runner.on("put", status=1, err="Error: etcdserver: mvcc: database space exceeded\n")
    found, _ = work(step, context)
    assert not found.allowed and "etcdctl put" in found.reason and "space exceeded" in found.reason
    runner.on("put", out="{}")
    runner.on("get", out="{}")
    found, _ = work(step, context)
    assert not found.allowed and "but was not found there" in found.reason


# -- pods and operators


def test_pods_that_are_not_ready_and_operators_at_work_are_named() -> None:
    told = decided()
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES)
    calm = tuple(
        OperatorFacts(n, True, False, False)
        for n in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
    )
    well = healthy(api=api(pods=pods, operators=calm))
    assert final_checks.describe_unready_pods_and_operators(told, well) == ""
    short = replace(pods[1], ready=3)
    said = final_checks.describe_unready_pods_and_operators(
        told, healthy(api=api(pods=(pods[0], short, pods[2]), operators=calm))
    )
    assert said == "etcd pods not ready: masternode2 3/4."
    busy = (replace(calm[0], progressing=True), *calm[1:3], replace(calm[3], available=False))
    said = final_checks.describe_unready_pods_and_operators(told, healthy(api=api(pods=pods, operators=busy)))
    assert said == "Operators are not stable: etcd is progressing and kube-scheduler is not available."


def test_a_cluster_of_one_voter_is_whole_as_far_as_it_goes_while_the_other_hosts_are_off(
    asked: tuple[RestoreDecision, FakeRunner, FakeWorld],
) -> None:
    told, runner, context = asked
    told = replace(told, others=tuple(replace(one, reached=False) for one in told.others))
    members = healthy().members.value
    assert members is not None
    alone = tuple(m for m in members.members if m.name == told.recovery.node)
    calm = tuple(OperatorFacts(n, True, False, False) for n in CONTROL_PLANE_OPERATORS)
    pods = (PodFacts("etcd-one", told.recovery.node, 4, 4, "Running"),)
    context.shown = healthy(
        members=Reading(replace(members, members=alone), NOW - 1), api=api(pods=pods, operators=calm)
    )
    runner.on("alarm", out=json.dumps({"header": {}}))
    (step,) = [s for s in final_checks.make_final_check_steps(told) if s.key == "whole"]
    assert step.goal is not None
    verdict = step.goal.check(cast(StepContext, context))
    assert verdict.allowed, verdict.reason
    assert "the control plane has 3 nodes" in verdict.reason
    everybody = replace(told, others=tuple(replace(one, reached=True) for one in told.others))
    (step,) = [s for s in final_checks.make_final_check_steps(everybody) if s.key == "whole"]
    assert step.goal is not None and not step.goal.check(cast(StepContext, context)).allowed


def test_an_operator_that_misses_a_host_that_is_off_holds_nothing_up() -> None:
    told = decided()
    told = replace(told, others=(replace(told.others[0], reached=False), *told.others[1:]))
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES)
    at_work = OperatorFacts("etcd", True, True, True)
    assert (
        final_checks.describe_unready_pods_and_operators(
            told, healthy(api=api(pods=pods, operators=(at_work,)))
        )
        == ""
    )
    away = replace(at_work, available=False)
    said = final_checks.describe_unready_pods_and_operators(
        told, healthy(api=api(pods=pods, operators=(away,)))
    )
    assert said == "Operators are not stable: etcd is not available."


# -- stale watches


def test_without_a_bump_whoever_watches_has_to_be_restarted_whatever_was_written_since() -> None:
    told = replace(decided(), highest_revision=10_000)
    context = Found(etcd=told.backup.revision + 3, safe=10_400)
    assert max(e.status.value.revision for e in context.view().endpoints if e.status.value) < 10_000
    for planned in (10_000, 10):  # rollouts have written past the revision known at planning
        gate, said = watchers(replace(told, highest_revision=planned), context)
        assert gate.kind is GateKind.CONFIRM and "10,400" in said
        assert "not raised" in said and said.startswith("etcd restarted at revision ")
        assert "Kubelets" in dict(gate.facts)
    left = " ".join(final_checks.list_remaining_tasks(told, cast(StepContext, context)))
    assert "operators (delete" in left


def test_a_quorum_restore_ends_with_how_it_ended_and_says_of_numbers_above_that_they_are_above() -> None:
    told = quorum(seen(900, 950, 900))
    told = replace(told, accept=(AcceptableRisk("unknown", "", "", "go on"),))
    context = Found(etcd=1017, safe=950)
    (step,) = [s for s in final_checks.make_final_check_steps(told, ends_run=True) if s.key == "watchers"]
    found = step.prechecks[0](cast(StepContext, context))
    assert found.reason.startswith(f"{told.cluster} continues with the data of {told.recovery.host}. 3/3")
    assert told.safety_copy in found.facts[NEXT_STEPS_FACT][-1]
    assert step.make_gate is not None
    why = dict(step.make_gate(cast(StepContext, context)).facts)["Why"]
    assert "new writes may reuse old revisions" in why and "not raised" not in why


def test_a_bump_right_after_the_restore_makes_watchers_list_anew() -> None:
    told = replace(decided(), highest_revision=10_000)
    gate, said = watchers(told, Found(etcd=told.backup.revision + 1_000_000, safe=10_400))
    assert gate.kind is GateKind.NONE and stale_watches.CLIENTS_UP_TO_DATE_NOTE in said


def test_a_revision_that_nobody_saw_right_after_the_restore_is_no_relist() -> None:
    gate, said = watchers(replace(decided(), highest_revision=10_000), Found(safe=10_400))
    assert gate.kind is GateKind.CONFIRM and "unknown revision" in said


def test_the_newest_survivor_goes_on_where_everybody_was() -> None:
    told = quorum(seen(900, 950, 900))
    gate, _ = watchers(told, Found(etcd=951, safe=950))
    assert gate.kind is GateKind.NONE
    gate, _ = watchers(replace(told, highest_revision=980), Found(etcd=951, safe=950))
    assert gate.kind is GateKind.CONFIRM


# -- the report


def test_the_report_is_kept_for_its_owner_alone(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    told = replace(decided(), highest_revision=10_000)
    step = report.make_backup_and_report_steps("restore-1", told)[-1]
    found, _ = work(step, Found())
    (path,) = tmp_path.rglob("restore-prod-*.md")
    owners, old_data = found.facts[NEXT_STEPS_FACT]
    assert found.allowed and str(path) in owners and "check what was written" in owners
    assert told.safety_copy in old_data
    assert path.stat().st_mode & 0o077 == 0 and path.parent.stat().st_mode & 0o077 == 0
    text = path.read_text()
    assert told.safety_copy in text and all(
        told.get_moved_data_path(m) in text for m in told.reachable_others
    )
    assert text.count("- [ ] ") == len(report.APPLICATION_OWNER_CHECKLIST)


def test_a_new_backup_is_offered_on_the_recovery_host_and_goes_into_every_store() -> None:
    told = replace(decided(), stores=("nexus",), newest="2026-09-21_020000")
    steps = report.make_backup_and_report_steps("restore-1", told)
    assert [s.key for s in steps] == [
        *("take", "verify", "bring", "prove anew", "store nexus", "manifest"),
        "report",
    ]
    assert steps[0].host == told.recovery.host and steps[0].already_done is None and steps[0].gate.optional


def test_no_backup_is_offered_that_would_be_refused_while_a_host_is_off() -> None:
    told = decided()
    told = replace(told, others=(replace(told.others[0], reached=False), *told.others[1:]), guard=True)
    assert [s.key for s in report.make_backup_and_report_steps("restore-1", told)] == ["report"]
    context = cast(StepContext, Found())
    context.shown = healthy(endpoints=(endpoint(1), gone(2), endpoint(3)), api=Reading())
    steps = final_checks.report_remaining_tasks(told, context.view())["next"]
    assert steps[:5] == [
        "Delete masternode2 before rebuilding it, or the operator will wait for it: "
        "oc delete node masternode2",
        "Rebuild masternode2 with empty disks. Keep it off until then.",
        "Approve the certificate requests, twice for each node: :csr",
        "When all members vote, turn the quorum guard on: :guard",
        "Take a backup: b",
    ]
    assert final_checks.list_remaining_tasks(told, context)[:5] == steps[:5]
