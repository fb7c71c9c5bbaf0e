"""Clears a NOSPACE alarm that has returned with the restored data. Until then, no member could join.

The data that it was restored from is kept, so this needs no backup.
"""

from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.etcd import commands
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key, format_key_hint
from etcdtui.guidance.hints import ReadKey, cite_hint, explain_hint
from etcdtui.model.obstacles.obstacle import DISK_RESERVE_BYTES
from etcdtui.model.planning.defragmentation import NOSPACE
from etcdtui.model.planning.outage import OUTAGE_LABEL
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import Gate, LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.repair.defragment_steps import ETCDCTL_TIMEOUT
from etcdtui.procedures.repair.nospace_checks import TEST_KEY, TEST_VALUE
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps.checks.check_etcd import find_recovery_etcd_access
from etcdtui.procedures.restore.surveying.survey import fetch_host_report, find_host_view
from etcdtui.procedures.states import GateKind
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.text import format_size

ACCEPTED_BLOCKED_MEMBER = "blocked_member"  # in ``Gate.accepts``


def make_clear_nospace_step(decision: RestoreTargets) -> Step:
    gate = Gate(
        GateKind.CONFIRM,
        prompt=f"Compact and defragment the restored database to clear {NOSPACE}?",
        facts=(
            ("Keys", "keep their current values"),
            (OUTAGE_LABEL, "the only member answers no client meanwhile"),
        ),
        command="etcdctl compaction REVISION && etcdctl defrag && etcdctl alarm disarm",
        action="Free space",
        accepts={ACCEPTED_BLOCKED_MEMBER: decision.recovery.host},
    )
    return Step(
        key="nospace",
        title=f"Clear {NOSPACE} if it has returned",
        explanation="Alarms are part of the data. Every key keeps its value, but older values are discarded, "
        "and etcd does not respond while it is defragmented.",
        action=LocalWork(_clear_alarm(decision), outline="etcdctl compaction, defrag, alarm disarm"),
        host=decision.recovery.host,
        gate=gate,
        make_gate=partial(_make_gate, decision, gate),
        skip_if=_check_nothing_to_clear(decision),
        polls=PollScope.MEMBERS,
        cancel_note="The run stops when etcdctl has finished.",
        changes=(StepChange("the full database was compacted", planned="a full database is compacted"),),
        estimate=2.0,
    )


def _make_gate(decision: RestoreTargets, gate: Gate, context: StepContext) -> Gate:
    if _check_nothing_to_clear(decision)(context).allowed:
        return Gate()
    return gate


def _make_client(context: StepContext, decision: RestoreTargets) -> EtcdctlClient:
    return EtcdctlClient(context.runner(decision.recovery.host), find_recovery_etcd_access(decision, context))


@deferred
def _check_nothing_to_clear(context: StepContext, decision: RestoreTargets) -> CheckResult:
    etcdctl, url = _make_client(context, decision), decision.recovery.client_url
    alarms = etcdctl.read_status(url).alarms
    if NOSPACE not in alarms:
        return CheckResult(True, "it is not raised.")
    if alarms != (NOSPACE,):
        return CheckResult(True, "CORRUPT is raised too, and etcd disarms all alarms at once.")
    if len(etcdctl.list_members(url).members) > 1:
        return CheckResult(
            True, cite_hint("others have joined, so use the repair", format_key_hint("F", "fix NODE"))
        )
    return CheckResult(False, f"The {NOSPACE} alarm has returned with the data.")


@deferred_work
def _clear_alarm(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    # The step also runs if this check could not be made.
    if (unneeded := _check_nothing_to_clear(decision)(context)).allowed:
        return CheckResult(True, f"Nothing was cleared: {unneeded.reason}")
    etcdctl, host, url = _make_client(context, decision), decision.recovery.host, decision.recovery.client_url
    if context.get_accepted(ACCEPTED_BLOCKED_MEMBER) is None:
        return CheckResult(False, f"The {NOSPACE} alarm has just been raised. Try again to clear it.")
    access, before = etcdctl.access, etcdctl.read_status(url)

    def run(action: str, argv: tuple[str, ...]) -> None:
        report.check_before_change()
        report.log(f"Running etcdctl to {action}")
        etcdctl.run(action, argv)

    try:
        run("compact old revisions", commands.make_compact_command(access, before.revision, [url]))
    except EtcdctlFailed as error:
        if not error.is_revision_compacted:  # raising the revision compacts too
            raise
    needed_bytes = etcdctl.read_status(url).db_in_use + DISK_RESERVE_BYTES
    disk = fetch_host_report(context, find_host_view(context.view(), host)).disks.get("data")
    if disk is not None and disk[0] < needed_bytes:
        return CheckResult(
            False,
            f"Defragmenting needs {format_size(needed_bytes)} on {host}, but only {format_size(disk[0])} "
            "is free. Free up disk space there, then try again.",
        )
    run("defragment the database", commands.make_defrag_command(access, url, f"{ETCDCTL_TIMEOUT}s"))
    after = etcdctl.read_status(url)
    if set(after.alarms) - {NOSPACE}:
        return CheckResult(False, "CORRUPT is now raised too. Abandon this run, and restore other data.")
    run("disarm the alarm", commands.make_alarm_disarm_command(access, [url]))
    sizes = f"{format_size(before.db_size)} → {format_size(after.db_size)}"
    # etcdctl does not report the quota before 3.6. A write that exceeds it raises the alarm again.
    try:
        run("write a test key", commands.make_put_command(access, TEST_KEY, TEST_VALUE, [url]))
    except EtcdctlFailed:
        if NOSPACE not in etcdctl.read_status(url).alarms:
            raise
        return CheckResult(
            False,
            Advice(
                f"Not enough space was freed ({sizes}). Delete objects that you do not need, then try again.",
                explain_hint(format_key(ReadKey.SPACE), "shows what is largest, and how to delete it"),
            ),
        )
    run("delete the test key", commands.make_delete_command(access, TEST_KEY, [url]))
    return CheckResult(True, f"The {NOSPACE} alarm is cleared, and etcd is accepting writes ({sizes}).")
