"""From where an undo moves the old data back, and how it then checks the old cluster."""

from dataclasses import replace

from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.restore.undo.undo_steps import make_wait_for_old_cluster_step
from tests.support.restore.builders import make_move_back_plan, make_view_without_quorum
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["sandbox"]


def test_undo_waits_for_quorum_if_the_cluster_had_quorum_before(sandbox: RestoreSandbox) -> None:
    risk = AcceptableRisk("answers", "The cluster answers", "It does.", "take prod back")
    sandbox.fake_context.current_view = make_view_without_quorum()
    step = make_wait_for_old_cluster_step(replace(sandbox.decision, accept=(risk,)))
    verdict = step.goal.check(sandbox.context)
    assert not verdict.allowed and "No quorum yet" in verdict.reason


def test_undo_takes_old_data_first_from_the_directories_of_the_restore(sandbox: RestoreSandbox) -> None:
    undo_procedure = make_move_back_plan(sandbox.decision, ran=True)
    argv = undo_procedure.get_step("data masternode2").argv
    data = f"{sandbox.other_host.root}/var/lib/etcd"
    kept = (f"{data}/member-restore-20260921-143000", f"{data}-restore-20260921-143000")
    assert argv[-4:-1] == (f"{data}/member", *kept)
