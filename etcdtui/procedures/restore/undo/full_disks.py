"""An undo moves files back without free space, but etcd cannot start there. Its last wait says so."""

from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.model.planning.full_disks import is_disk_full
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, Step, StepContext
from etcdtui.procedures.restore.undo.undo_files import MovedFiles
from etcdtui.text import join_with_and


def name_full_disks(step: Step, files: MovedFiles) -> Step:
    """Return the waiting step. It asks at once if the other hosts cannot form a quorum."""
    goal = step.goal
    assert goal is not None

    def check(context: StepContext) -> CheckResult:
        result, view = goal.check(context), context.view()
        hosts = sorted(node.host for node in files.nodes_with_data if is_disk_full(view, node.host))
        if result.allowed or not hosts:
            return result
        reason = Advice(
            result.reason,
            f"etcd's disk is full on {join_with_and(hosts)}. Free space there, "
            "or stop this undo and repair the disk:",
            format_cli_command("fix", hosts[0]),
        )
        can_form_quorum = 2 * (len(files.nodes_with_data) - len(hosts)) > files.restore.cluster_size
        facts = result.facts if can_form_quorum else {**result.facts, OBSTACLES_FACT: ["full disk"]}
        return replace(result, reason=reason, facts=facts)

    return replace(step, goal=replace(goal, check=check))
