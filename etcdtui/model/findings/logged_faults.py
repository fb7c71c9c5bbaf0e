"""Reports the faults that a saved log states, for the members that have no diagnosis."""

from collections.abc import Iterator

from etcdtui.advice_text import Advice, punctuate
from etcdtui.guidance.next_step import NextStep, make_manual_step
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberState
from etcdtui.model.cluster.measurements.log_review import LoggedFault
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction, format_default_step
from etcdtui.model.diagnosis.exit_rules import CAUSE_BY_SIGNATURE, STEP_BY_SIGNATURE
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.summary import UNKNOWN_CATEGORY_CODE
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import format_count, format_duration, sanitize

RECENT_SECONDS = 3600.0  # A fault that lasts is logged again and again.
_CAUSE_BY_WARNING = {
    "database-full": Cause.QUOTA,
    "disk-full": Cause.DISK_FULL,
    "disk-error": Cause.FILESYSTEM_ERROR,
    "data-mismatch": Cause.DIVERGED,
}
_CURE_BY_CODE = {
    "database-full": "Compact and defragment the database, and then disarm the NOSPACE alarm",
    "cluster-id-mismatch": "Find the member that was restored or bootstrapped on its own",
    "disk-error": "Check the disk in the kernel's log, and how its file system is mounted",
    "clock-drift": "Check the time service on each host",
    "tls": "Check the certificates at both ends of that connection",
    warning_codes.PEER_UNREACHABLE: "Check that the peer runs, and is reachable by its URL on port 2380",
    warning_codes.SLOW_FSYNC: "Check the member's storage, and what else uses it",
}
_SLOWNESS_CODES = (
    warning_codes.SLOW_FSYNC,
    warning_codes.SLOW_REQUEST,
    warning_codes.SLOW_RESPONSE,
    warning_codes.SLOW_READ_INDEX,
    warning_codes.LATE_HEARTBEAT,
)
# The findings about episodes that such warnings are part of.
_EPISODE_KEYS = {
    **dict.fromkeys(_SLOWNESS_CODES, "logged-slowness"),
    warning_codes.NO_LEADER: "logged-leader",
}


def make_fatal_fault_key(member: str) -> str:
    return f"logged-cause-{member}"


def describe_last_seen(age: float) -> str:
    return f"{format_duration(age)} before the collection" if age >= 1 else "at the end of the log"


def check_logged_faults(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if view.log_review is None or view.host_gap is None:
        return
    diagnosed = {row.member.name for row in health.members if row.state is not MemberState.UNKNOWN}
    if view.pasted:  # Without its pod, a member's diagnosis has not read its log.
        probes = ((row.member.name, view.probes.get(row.member.id)) for row in health.members)
        diagnosed &= {name for name, probe in probes if probe and probe.own_host}
    for fault in view.log_review.faults:
        cause = (CAUSE_BY_SIGNATURE if fault.is_fatal else _CAUSE_BY_WARNING).get(fault.code)
        age = max(0.0, view.now - fault.at)
        # A healthy cluster logs lesser warnings too.
        is_telling = age <= RECENT_SECONDS and health.level is not HealthLevel.HEALTHY
        if fault.member in diagnosed or fault.code == UNKNOWN_CATEGORY_CODE or not (cause or is_telling):
            continue
        fatal_key = make_fatal_fault_key(fault.member)
        yield Finding(
            FindingCode.LOGGED_HARM,
            fatal_key if fault.is_fatal else f"logged-{fault.code}-{fault.member}",
            Severity.WARNING if age <= RECENT_SECONDS else Severity.ADVICE,
            f"The log of {sanitize(fault.member, 100)} shows: {fault.title}.",
            make_rows("Log", fault.line)
            + make_rows("Seen", f"{format_count(fault.count, 'time')}, last {describe_last_seen(age)}")
            + make_rows("Meaning", fault.meaning),
            _choose_step(view, fault, cause),
            effect_of=() if fault.is_fatal else (_EPISODE_KEYS.get(fault.code, ""),),
            cause=cause,
        )


def describe_harmless_cure(view: ClusterView, warning_code: str, symptom_name: str) -> str:
    """Return the usual cure of a message, or "" if there is none, or if it may give up a member's data."""
    cause = CAUSE_BY_SIGNATURE.get(symptom_name) or _CAUSE_BY_WARNING.get(warning_code)
    if cause and cause.info.advice is RecommendedAction.REPLACE:
        return ""
    cure = STEP_BY_SIGNATURE.get(symptom_name) or _CURE_BY_CODE.get(warning_code, "")
    return cure or (format_default_step(cause, view.hints) if cause else "")


def _choose_step(view: ClusterView, fault: LoggedFault, cause: Cause | None) -> NextStep:
    """A log says nothing of the other members, so it never justifies a change by itself."""
    cure = (STEP_BY_SIGNATURE if fault.is_fatal else _CURE_BY_CODE).get(fault.code, "")
    if cause and cause.info.advice is RecommendedAction.REPLACE:
        cure = "The usual cure is to replace the member, if the others have quorum and its disk is sound"
    command = view.hints.format_cli_command("diagnose", "--ssh", "core@NODE")
    if cause and not cure:
        cure = format_default_step(cause, view.hints)
    check = "Before you change anything, confirm it on the live cluster"
    return make_manual_step(Advice(cure and punctuate(cure), check), command, changes_nothing=True)


RULES: tuple[Rule, ...] = (check_logged_faults,)
