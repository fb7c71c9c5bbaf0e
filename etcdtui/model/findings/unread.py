"""The one finding that names what was not read."""

from collections.abc import Iterator, Sequence

from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.unread_sources import SourceKind, UnreadSource, list_unread_sources
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import NOT_READ_FINDING_KEY, Finding, Rule, Severity
from etcdtui.model.problems.held_steps import make_answer_wait
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import UnknownReason, describe_unknown
from etcdtui.text import format_count, join_with_and

LATE_WARNING_SECONDS = 5.0  # after the start; until then, an API without an answer is not worth a warning
# Without these, a fault of the control plane goes unnoticed. The whole API has no name.
_ESSENTIAL_PARTS = ("", ApiPart.NODES, ApiPart.ETCD_OPERATOR, ApiPart.PODS, ApiPart.OPERATORS)
_UNCHECKED_BY_KIND = {
    SourceKind.API: "Nodes, pods, rollouts and the quorum guard are checked only as far as the API was read.",
    SourceKind.HOST: "A host that was not read may have backups, or the lock of a running procedure.",
    SourceKind.LOCATION: "A location that was not listed may have newer backups.",
}


def check_unread_sources(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    sources = [source for source in list_unread_sources(view) if not _has_own_finding(source)]
    if view.origin is not None and view.origin.problems:
        yield Finding(
            FindingCode.NOT_READ,
            "unreadable-files",
            Severity.ADVICE,
            f"A part of {view.origin.label} could not be read.",
            make_rows("Error", *view.origin.problems),
            make_manual_step("If you need that part, save it again."),
        )
    if view.origin is not None and view.origin.left_out:
        first, *others = view.origin.left_out
        yield Finding(
            FindingCode.NOT_READ,
            "left-out",
            Severity.ADVICE,
            f"Left out: {first}",
            make_rows("Also", *others),
            make_manual_step("If you need that part, pass it by itself."),
        )
    if not sources:
        return
    if view.host_gap is not None:
        yield _report_unsaved_sources(view, sources)
        return
    api_sources = [
        source
        for source in sources
        if source.kind is SourceKind.API and source.unknown.reason is not UnknownReason.NOT_CONFIGURED
    ]
    is_api_needed = health.level is not HealthLevel.NO_QUORUM  # without quorum, it cannot answer
    is_blind = view.now - view.started >= LATE_WARNING_SECONDS and any(
        source.name in _ESSENTIAL_PARTS and source.unknown.reason is not UnknownReason.FORBIDDEN
        for source in api_sources
    )
    is_worth_waiting = any(
        source.unknown.is_late
        and (source.kind is SourceKind.HOST or (source in api_sources and is_api_needed))
        for source in sources
    )
    step = make_manual_step(Advice("To check your access, run:", view.hints.format_cli_command("doctor")))
    if is_worth_waiting:
        step = make_answer_wait(view, step)
    kinds = {source.kind for source in sources}
    notes = [note for kind, note in _UNCHECKED_BY_KIND.items() if kind in kinds]
    errors = describe_unknown(source.unknown for source in sources if source.unknown.problem)
    yield Finding(
        FindingCode.API_INCOMPLETE if api_sources else FindingCode.NOT_READ,
        NOT_READ_FINDING_KEY,
        Severity.WARNING if is_blind and is_api_needed else Severity.ADVICE,
        f"Not read: {describe_unknown((source.unknown for source in sources), brief=True)}.",
        make_rows("Error", errors) + make_rows("Note", *notes),
        step,
    )


def _report_unsaved_sources(view: ClusterView, sources: Sequence[UnreadSource]) -> Finding:
    """Minor parts of the API are named only in the evidence, because few files have them all."""
    minor = [
        source for source in sources if source.kind is SourceKind.API and source.name not in _ESSENTIAL_PARTS
    ]
    subjects = [source.unknown.subject for source in sources if source not in minor]
    evidence = make_rows("Not checked", "latencies, disks, clocks and services")
    if minor:
        subjects.append(format_count(len(minor), "minor part") + " of the API")
        evidence += make_rows("Minor parts", join_with_and([source.unknown.subject for source in minor]))
    summary = f"Not in {view.origin_label}: {join_with_and(list(dict.fromkeys(subjects)))}."
    if view.origin and (view.origin.pasted or view.origin.is_excerpt):
        # A table shows a part of a source, and the finding on the paste says what to add.
        summary, evidence = f"Nothing was checked beyond what is in {view.origin_label}.", ()
    command = view.hints.format_cli_command("status")
    step = make_manual_step(Advice("To check the rest, run this on the live cluster:", command))
    if view.origin and view.origin.is_excerpt:
        caution = "A quoted message may be old." if view.origin.quotes else ""
        command = view.hints.format_cli_command("diagnose", "--ssh", "core@NODE")
        step = make_manual_step(
            Advice(caution, "Before you change anything, check the live cluster"), command
        )
    return Finding(FindingCode.NOT_READ, NOT_READ_FINDING_KEY, Severity.ADVICE, summary, evidence, step)


def _has_own_finding(source: UnreadSource) -> bool:
    """A source that has failed as a whole is reported with its error."""
    is_api_part = source.kind is SourceKind.API and bool(source.name)
    return source.unknown.problem is not None and not is_api_part


RULES: tuple[Rule, ...] = (check_unread_sources,)
