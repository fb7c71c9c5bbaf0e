"""Final report of a replacement: lines of Markdown, and a summary sentence."""

import shlex
from collections.abc import Iterator, Sequence

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key, get_hint_style
from etcdtui.guidance.hints import ReadKey, cite_hint
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.membership.members import Member
from etcdtui.procedures.engine.procedure import BACKUP_IS_NEXT_FACT, LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.engine.remaining_tasks import NEXT_STEPS_FACT, RemainingTask
from etcdtui.procedures.move_aside import describe_mounted_data
from etcdtui.procedures.operator.goals import build_open_item_facts
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.machine_checks import OTHER_MACHINE_FACT
from etcdtui.procedures.replace.steps import pool_steps
from etcdtui.procedures.replace.steps.operator_steps import FINAL_PHASE, build_secret_deletion_command
from etcdtui.procedures.replace.steps.rejoin_steps import check_successors_vote, list_new_members
from etcdtui.procedures.replace.steps.stop_etcd import apply_recorded_move
from etcdtui.text import format_count, join_with_and

REFRESH_TIMEOUT = 20.0  # seconds for querying the final state from every source


def make_report_step(decisions: Sequence[ReplaceDecision]) -> Step:
    """Build the last step, which reports the old and new members, the kept files, and what to do next."""

    def write_report(context: StepContext, report: Reporter) -> CheckResult:
        context.refresh_view(REFRESH_TIMEOUT)  # after a resume the view may still be empty
        for line in _format_report_lines(decisions, context):
            report.log(line)
        old_labels = [
            decision.label if decision.target.name or decision.has_member else "The missing node"
            for decision in decisions
        ]
        if not decisions[0].needs_successor:
            return CheckResult(
                True,
                f"{old_labels[0]} was removed. {_describe_cluster_health(context)}",
                build_open_item_facts(
                    context.view(),
                    *_list_shared_host_warnings(context),
                    *_advise_on_kept_secrets(decisions),
                    *pool_steps.list_remaining_tasks(context.view()),
                ),
            )
        new_members = [row.member for row in list_new_members(decisions[0], context.view())]
        if not (successors := check_successors_vote(decisions, context.view())).allowed:
            return successors
        backup = get_hint_style().format_instruction(WriteKey.BACKUP, "take a new one", read_only=False)
        result = CheckResult(
            True,
            f"{_describe_replacement(decisions, old_labels, new_members)} "
            f"{_describe_cluster_health(context)}",
            build_open_item_facts(
                context.view(),
                *_list_shared_host_warnings(context),
                *pool_steps.list_remaining_tasks(context.view()),
                *(
                    f"Make sure that the old host of {decision.name} is off. Its Machine had failed."
                    for decision in decisions
                    if decision.platform.may_leave_host_running
                ),
                *(
                    f"If clusters.toml lists the hosts, add {member.label} and remove the host that it "
                    "replaced. A restore needs that."
                    for member in new_members
                    if context.view().find_member_host(member) is None
                ),
                RemainingTask(
                    Advice("Older backups have the old member list.", backup),
                    is_later=bool(assess_cluster(context.view()).health.expected_members),
                    covered_by=(NextStepKind.BACKUP, NextStepKind.REPLACE),
                ),
            ),
        )
        is_backup_next = len(result.facts[NEXT_STEPS_FACT]) == 1
        return CheckResult(True, result.reason, {**result.facts, BACKUP_IS_NEXT_FACT: is_backup_next})

    return Step(
        key="report",
        title="Report what was done",
        explanation=cite_hint("Every command and its output is in the journal", format_key(ReadKey.JOURNAL)),
        phase=FINAL_PHASE,
        action=LocalWork(write_report),
        skippable=False,
        changes=(),
    )


def _describe_replacement(
    decisions: Sequence[ReplaceDecision], old_labels: Sequence[str], new_members: Sequence[Member]
) -> str:
    new_labels = [f"{member.label} ({member.hex_id})" for member in new_members]
    if {member.label for member in new_members} == {decision.name for decision in decisions}:
        state = "is a member" if len(new_members) == 1 else "are members"
        old_ids = join_with_and([decision.target.hex_id for decision in decisions if decision.has_member])
        removed = f", in place of {old_ids}" if old_ids else ""
        return f"{join_with_and(new_labels)} {state} again{removed}."
    verb = "was" if len(old_labels) == 1 else "were"
    return f"{join_with_and(old_labels)} {verb} replaced by {join_with_and(new_labels)}."


def _format_report_lines(decisions: Sequence[ReplaceDecision], context: StepContext) -> Iterator[str]:
    """Yield the report in Markdown: what was removed, kept and created, the new members, and the health."""
    for planned in decisions:
        decision = apply_recorded_move(planned, context.get_step_history(planned.format_step_key("aside")))
        target = decision.target
        verb = "removed" if decision.is_removal_only else "replaced"
        yield f"# {decision.name} was {verb}: {decision.case.value}"
        if decision.has_member:
            yield f"- removed: {decision.name}, ID {target.hex_id}, {join_with_and(target.peer_urls)}"
        if decision.stops_etcd:
            yield f"- kept on {decision.host}: {decision.moved_manifest_path}"
            yield f"- kept on {decision.host}: {decision.moved_data_path}; delete it after a few healthy days"
            if not decision.beside:
                yield f"- {describe_mounted_data(decision.host, decision.layout)}"
        if decision.platform.machine:
            yield f"- machine deleted: {decision.platform.machine}"
        has_other_machine = context.get_fact(decision.format_step_key("machine new"), OTHER_MACHINE_FACT)
        if decision.platform.successor and not has_other_machine:
            yield f"- machine created: {decision.platform.successor['metadata']['name']}"
    for row in list_new_members(decisions[0], context.view()):
        yield f"- new: {row.member.label}, ID {row.member.hex_id}, {join_with_and(row.member.peer_urls)}"
    yield f"- {_describe_cluster_health(context)}"
    yield from (f"- {warning}" for warning in _list_shared_host_warnings(context))


def _advise_on_kept_secrets(decisions: Sequence[ReplaceDecision]) -> Iterator[RemainingTask]:
    for decision in decisions:
        if names := decision.platform.kept_secrets:
            message = f"The secrets of {decision.name} were kept. Once all members are healthy, delete them"
            command = shlex.join(build_secret_deletion_command(names))
            yield RemainingTask(Advice(f"{message}:", ShellCommand(command, is_held=True)), is_later=True)


def _list_shared_host_warnings(context: StepContext) -> list[str]:
    """After a replacement, such Machines look as if it had left them over."""
    findings = assess_cluster(context.view()).findings_with_cures
    return [Advice(item.summary, item.next_step) for item in findings if item.code is FindingCode.HOST_SHARED]


def _describe_cluster_health(context: StepContext) -> str:
    quorum = assess_cluster(context.view()).health.quorum
    failures = format_count(quorum.fault_tolerance, "failure")
    return f"{quorum.healthy}/{quorum.voters} members healthy, tolerates {failures}."
