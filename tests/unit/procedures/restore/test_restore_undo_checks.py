"""What an undo checks in the current cluster: unknown members, quorum, and hosts without data."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import NEXT_STEPS_FACT, Procedure
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.undo_steps import make_wait_for_old_cluster_step
from tests.support.clusters.views import make_healthy_view
from tests.support.records import rebuild_from_record
from tests.support.restore.builders import make_view_without_quorum
from tests.support.restore.sandbox import RestoreSandbox, sandbox
from tests.support.restore.sandbox_undo import make_stopped_run

__all__ = ["sandbox"]

STARTED_AT = 1_000.0


def make_entry(kind: str, at: float = STARTED_AT, **facts: Any) -> JournalEntry:
    return JournalEntry("r", at, kind, "restore", facts)


def make_command_entry(job: str) -> JournalEntry:
    return make_entry(
        "command", host="masternode1", job=job, directory="/var/tmp/etcdtui", argv=["/script", "/b"]
    )


def make_run_with(restore_sandbox: RestoreSandbox, entries: Sequence[JournalEntry]) -> RunRecord:
    first = make_stopped_run(restore_sandbox, ["stop etcd masternode2"])
    return replace(first, entries=(*first.entries[:-2], *entries, *first.entries[-2:]))


def plan_undo_of(run: RunRecord, view: ClusterView | None = None) -> Procedure:
    return undo_plan.plan_undo(run, procedure_id="undo-1", stamp="20260921-160000", view=view)


# -- members added since the restore


def test_undo_is_refused_if_a_member_was_added_on_a_host_it_does_not_stop(sandbox: RestoreSandbox) -> None:
    script_entries = [make_command_entry("one"), make_entry("ended", status=0)]
    view = make_healthy_view()  # of three members; the restore knows two hosts
    view = replace(view, members=replace(view.members, read_at=STARTED_AT + 60))
    with pytest.raises(NotAllowed, match="masternode3 is a member of the restored cluster"):
        plan_undo_of(make_run_with(sandbox, script_entries), view=view)
    undo_procedure = plan_undo_of(make_run_with(sandbox, script_entries))
    sandbox.fake_context.current_view = view
    verdict = undo_procedure.get_step("begin").prechecks[1](sandbox.context)
    assert not verdict.allowed and "form a second cluster" in verdict.reason
    # A member list from before the script says nothing about the restored cluster.
    plan_undo_of(
        make_run_with(sandbox, script_entries),
        view=replace(view, members=replace(view.members, read_at=STARTED_AT - 60)),
    )
    plan_undo_of(make_run_with(sandbox, script_entries), view=replace(view, members=Reading()))
    plan_undo_of(
        make_run_with(sandbox, []), view=view
    )  # nothing was restored: they are all of the old cluster
    assert view.members.value is not None
    two = replace(view.members.value, members=view.members.value.members[:2])
    plan_undo_of(
        make_run_with(sandbox, script_entries), view=replace(view, members=replace(view.members, value=two))
    )


def test_undo_prompt_shows_the_age_of_the_restore(sandbox: RestoreSandbox) -> None:
    undo_procedure = plan_undo_of(
        make_run_with(sandbox, [make_command_entry("one"), make_entry("ended", status=0)])
    )
    make_gate = undo_procedure.get_step("begin").make_gate
    assert make_gate is not None
    sandbox.fake_context.now = lambda: STARTED_AT + 3 * 86400 + 3600  # type: ignore[method-assign]
    gate = make_gate(sandbox.context)
    assert (
        "which was run 3 d 1 h ago" in gate.prompt
        and gate.phrase == undo_procedure.get_step("begin").gate.phrase
    )


# -- the quorum


def test_undo_waits_for_quorum_if_the_cluster_had_quorum_before(sandbox: RestoreSandbox) -> None:
    risk = AcceptableRisk("answers", "The cluster answers", "It does.", "take prod back")
    sandbox.fake_context.current_view = make_view_without_quorum()
    step = make_wait_for_old_cluster_step(replace(sandbox.decision, accept=(risk,)))
    verdict = step.goal.check(sandbox.context)
    assert not verdict.allowed and "No quorum yet" in verdict.reason


def test_undo_advises_restarting_clients_only_if_the_restore_script_ran(sandbox: RestoreSandbox) -> None:
    context, before = sandbox.context, replace(sandbox.decision, etcd_only=True)
    never, ran = (
        make_wait_for_old_cluster_step(before).goal.check,
        make_wait_for_old_cluster_step(before, script_ran=True).goal.check,
    )
    assert never is not None and ran is not None and not never(context).facts
    verdict = ran(context)
    assert verdict.allowed and "Clients may still hold the state of the restored cluster" in verdict.reason
    first, *others = verdict.facts[NEXT_STEPS_FACT]
    assert "sudo crictl stop" in first, "the API servers were not stopped with etcd"
    assert any("systemctl restart kubelet" in item for item in others)
    verdict = cast(Any, make_wait_for_old_cluster_step(sandbox.decision, script_ran=True).goal).check(context)
    assert not any("crictl" in item for item in verdict.facts[NEXT_STEPS_FACT])


# -- hosts without data


def test_undo_has_no_data_step_for_a_host_that_had_no_data(sandbox: RestoreSandbox) -> None:
    fields = {"state": "done", "sentence": "There is no data of etcd on masternode2."}
    ran = [make_command_entry("one"), make_entry("ended", status=0)]
    undo_procedure = plan_undo_of(
        make_run_with(sandbox, [JournalEntry("r", 1.0, "state", "aside masternode2", fields), *ran])
    )
    keys = [step.key for step in undo_procedure.steps]
    assert "data masternode1" in keys and "data masternode2" not in keys
    assert (
        "manifest etcd masternode2" in keys
        and len(undo_procedure.get_step("manifest etcd masternode2").prechecks) == 1
    )
    again = rebuild_from_record(undo_procedure)
    assert [step.key for step in again.steps] == keys


def test_undo_takes_old_data_only_from_the_directories_of_the_restore(sandbox: RestoreSandbox) -> None:
    undo_procedure = plan_undo_of(
        make_run_with(sandbox, [make_command_entry("one"), make_entry("ended", status=0)])
    )
    argv = undo_procedure.get_step("data masternode2").argv
    data = f"{sandbox.other_host.root}/var/lib/etcd"
    kept = (f"{data}/member-restore-20260921-143000", f"{data}-restore-20260921-143000")
    assert argv[-3:] == (f"{data}/member", *kept)
