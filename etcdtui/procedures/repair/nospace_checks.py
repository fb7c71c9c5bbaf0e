"""The checks of the NOSPACE repair: alarms, quota, compaction and a test write."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.etcd import stderr_causes
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key, format_key_hint
from etcdtui.guidance.hints import ReadKey, cite_hint, explain_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.etcd_versions import can_delete_over_quota
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.planning.defragmentation import NOSPACE, get_database_size
from etcdtui.model.planning.space_advice import TARGET_QUOTA_RATIO
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import Gate, Reporter, StepContext
from etcdtui.procedures.repair.defragment_steps import list_expected_members
from etcdtui.procedures.states import GateKind
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.text import format_number, format_size, join_with_and, sanitize

TEST_KEY, TEST_VALUE = "etcdtui/test-write", "written after the alarm NOSPACE"
# A compaction counts as finished once no member has freed a page for this long.
COMPACTION_SETTLE_SECONDS = 3.0


def _read_alarms_by_member(context: StepContext) -> dict[str, tuple[str, ...]]:
    """Return each member's alarms. Members that are silent or cut off, and so outdated, are left out."""
    members = assess_cluster(context.view()).health.members
    return {
        member_health.member.label: member_health.status.alarms
        for member_health in members
        if member_health.is_current and member_health.status and not member_health.is_detached
    }


def check_only_nospace_raised(context: StepContext) -> CheckResult:
    """Check that NOSPACE is the only raised alarm."""
    alarms_by_member = _read_alarms_by_member(context)
    if not alarms_by_member:
        return refuse_as_unknown(
            Advice("No member is reporting its alarms.", advise_on_connection(context.view()))
        )
    raised = {alarm for alarms in alarms_by_member.values() for alarm in alarms}
    if raised == {NOSPACE}:
        return CheckResult(True, f"The {NOSPACE} alarm is raised.")
    if raised:
        return CheckResult(
            False,
            f"Raised: {join_with_and(sorted(raised))}. etcd clears all alarms at once, "
            "so compare the data first: "
            f"{format_key(ReadKey.HASHES)}",
            code=Refusal.ALARM,
        )
    return CheckResult(
        False,
        f"The {NOSPACE} alarm is no longer raised, so there is nothing left to do.",
        code=Refusal.NOTHING_TO_DO,
    )


def check_no_alarms(context: StepContext) -> CheckResult:
    alarms_by_member = _read_alarms_by_member(context)
    alarmed_members = [name for name, alarms in alarms_by_member.items() if alarms]
    if alarmed_members:
        return CheckResult(False, f"An alarm is still raised on {join_with_and(alarmed_members)}.")
    if not alarms_by_member:
        return CheckResult(False, "No member is reporting its alarms.")
    return CheckResult(True, "No alarm is raised.")


@deferred
def check_below_quota(context: StepContext, left_out: Collection[int]) -> CheckResult:
    """Check that every database file is below its quota, which is when etcd accepts writes."""
    members = list_expected_members(assess_cluster(context.view()).health, left_out)
    for member_health in members:
        if get_database_size(member_health) is None:
            message = (
                f"{member_health.member.label} is not reporting its database size. "
                "Try again when it responds."
            )
            return CheckResult(False, message, code=Refusal.STALE_DATA)
    full_members = _describe_members_over_quota_share(members, share=1.0)
    if not full_members:
        return CheckResult(True, "Every member is below its quota.")
    returned = [row for row in members if row.member.id in left_out]
    if sizes := _describe_members_over_quota_share(returned, share=1.0):
        message = f"A member has returned with a full database: {sizes}."
        advice = cite_hint("Repair again to include it", format_key_hint("F", "fix NODE"))
        return CheckResult(False, Advice(message, advice), code=Refusal.DATABASE_FULL)
    if all(
        can_delete_over_quota(member_health.status.version)
        for member_health in members
        if member_health.status
    ):
        delete_command = "oc delete events -A --all"
    else:
        delete_command = "etcdctl del --prefix /kubernetes.io/events/  # before 3.5.7 etcd refuses oc delete"
    return CheckResult(
        False,
        Advice(
            f"Not enough space was freed: {full_members}.",
            "Delete objects that you do not need, such as events:",
            ShellCommand(delete_command, is_held=True),
            explain_hint(format_key(ReadKey.SPACE), "shows what is largest"),
            cite_hint(
                "Then repair again",
                format_key_hint("F", "fix NODE"),
                ", because only a new compaction frees the deleted keys.",
            ),
        ),
        code=Refusal.DATABASE_FULL,
    )


def make_near_quota_gate(context: StepContext) -> Gate:
    """Return a gate that warns before the alarm is disarmed, if the alarm may soon return."""
    members = assess_cluster(context.view()).health.members
    nearly_full_members = _describe_members_over_quota_share(members, TARGET_QUOTA_RATIO)
    if not nearly_full_members:
        return Gate()
    return Gate(
        GateKind.CONFIRM,
        prompt="Disarm the alarm? Little space is left, so it may soon return.",
        facts=(
            ("Database", nearly_full_members),
            (
                "Then",
                Advice(
                    cite_hint("delete unneeded objects", format_key(ReadKey.SPACE), ""),
                    "and",
                    format_key(WriteKey.DEFRAGMENTATION),
                ),
            ),
        ),
        action="Disarm",
    )


def _describe_members_over_quota_share(members: Sequence[MemberHealth], share: float) -> str:
    """Describe the members whose database takes at least this share of the quota, with both sizes."""
    descriptions = []
    for member_health in members:
        database = get_database_size(member_health)
        quota = member_health.quota
        if database and quota and not member_health.is_detached and database.file >= share * quota:
            name = member_health.member.label
            descriptions.append(f"{name} {format_size(database.file)} of {format_size(quota)}")
    return ", ".join(descriptions)


@deferred
def check_compacted(context: StepContext, host: str, argv: tuple[str, ...], revision: int) -> CheckResult:
    """Check that earlier revisions can no longer be read."""
    result = EtcdctlClient(context.runner(host)).run_unchecked(argv)
    if "has been compacted" in result.stderr_text() + result.stdout_text():
        return CheckResult(True, f"Compacted to revision {format_number(revision)}.")
    return CheckResult(False, f"Revisions below {format_number(revision)} can still be read.")


@dataclass(slots=True)
class CompactionSettledCheck:
    """Passes once no member is freeing pages any more. Each member compacts at its own pace."""

    revision: int
    left_out: Collection[int] = ()
    used_bytes: dict[int, int] = field(default_factory=dict)
    unchanged_since: float = 0.0

    def __call__(self, context: StepContext) -> CheckResult:
        view = context.view()
        members = list_expected_members(assess_cluster(view).health, self.left_out)
        used_bytes = {
            member_health.member.id: database.used
            for member_health in members
            if (database := get_database_size(member_health))
        }
        # Start the quiet period again if a size has changed or a member is not reporting one.
        if used_bytes != self.used_bytes or len(used_bytes) < len(members):
            self.used_bytes = used_bytes
            self.unchanged_since = view.now
        if view.now - self.unchanged_since < COMPACTION_SETTLE_SECONDS:
            return CheckResult(False, "The members are still freeing pages.")
        return CheckResult(True, f"Compacted to revision {format_number(self.revision)}.")


@deferred_work
def write_and_delete_test_key(
    context: StepContext, report: Reporter, host: str, put_argv: tuple[str, ...], delete_argv: tuple[str, ...]
) -> CheckResult:
    etcdctl = EtcdctlClient(context.runner(host))
    try:
        report.check_before_change()
        etcdctl.run("write the test key", put_argv)
        report.check_before_change()
        etcdctl.run("delete the test key", delete_argv)
    except EtcdctlFailed as error:
        return CheckResult(False, error.message)
    return CheckResult(True, "The cluster is accepting writes.")


def make_failure_explainer(host: str, consequence: str) -> Callable[[int, str], str]:
    """Return a function that turns a command's failure into a message starting with ``consequence``."""

    def explain_failure(exit_code: int, output: str) -> str:
        problem = stderr_causes.find_cause(output)
        reason = problem.message if problem else sanitize(stderr_causes.find_last_error_line(output), 200)
        return (
            f"{consequence}. etcdctl on {host} exited with code {exit_code}: {reason or 'no reason given'}."
        )

    return explain_failure
