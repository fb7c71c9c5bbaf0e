"""Explains the known messages in pasted text. They show nothing of the cluster's present state."""

from collections.abc import Iterator

from etcdtui.advice_text import punctuate
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.findings.logged_faults import describe_harmless_cure
from etcdtui.model.findings.operators import make_contradiction_step
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.pasted_output import OutputKind
from etcdtui.model.sources.quoted_message import QuotedMessage, QuoteKind
from etcdtui.text import sanitize

MAX_EXPLAINED_MESSAGES = 8


def check_quoted_messages(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if view.origin is None:
        return
    logged_codes = {fault.code for fault in view.log_review.faults} if view.log_review else set()
    quotes = [quote for quote in view.origin.quotes if logged_codes.isdisjoint(quote.codes)]
    quotes.sort(key=lambda quote: (quote.is_harmless, quote.kind is QuoteKind.CLIENT))  # mostly effects
    for index, quote in enumerate(quotes[:MAX_EXPLAINED_MESSAGES]):
        yield _explain_quote(view, quote, f"quoted-{index}")
    if others := quotes[MAX_EXPLAINED_MESSAGES:]:
        summary = "The text has further known messages. To have one explained, pass it alone."
        evidence = make_rows("Also", *(quote.summary for quote in others))
        yield Finding(FindingCode.QUOTED_MESSAGE, "quoted-others", Severity.ADVICE, summary, evidence)


def check_failed_commands(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if view.origin is None or (pasted := view.origin.pasted) is None:
        return
    command = view.hints.format_cli_command("diagnose", "--ssh", "core@NODE")
    message = "The error does not show where the fault is. To ask each member from a host, run"
    for row in pasted.list_failing(OutputKind.ERROR)[:MAX_EXPLAINED_MESSAGES]:
        yield Finding(
            FindingCode.STATE_UNKNOWN,
            f"pasted-{FindingCode.STATE_UNKNOWN}-{row.name}",
            Severity.WARNING,
            sanitize(f"A command failed with “{row.state}”."),
            make_rows("Meaning", row.meaning) + make_rows("Connection", row.detail),
            make_manual_step(message, command, changes_nothing=True),
        )


def _explain_quote(view: ClusterView, quote: QuotedMessage, key: str) -> Finding:
    cure = quote.step
    if quote.kind is QuoteKind.LOG:
        warning_code, symptom_name = quote.codes
        cure = describe_harmless_cure(view, warning_code, symptom_name)
    command = view.hints.format_cli_command("diagnose", "--ssh", "core@NODE")
    step = make_manual_step("To find the cause on the live cluster, run", command, changes_nothing=True)
    if cure:
        step = make_manual_step(punctuate(cure), is_due=not quote.is_harmless)
    if view.platform.are_seen_ready(quote.failed_names):
        step = make_contradiction_step()
    return Finding(
        FindingCode.QUOTED_MESSAGE,
        key,
        Severity.ADVICE if quote.is_harmless else Severity.WARNING,
        quote.summary,
        make_rows("Meaning", quote.meaning)
        + make_rows("Quote", quote.quote)
        + make_rows("Seen", f"{quote.count:,} times" if quote.count > 1 else ""),
        None if quote.is_harmless and not quote.step else step,
    )


RULES: tuple[Rule, ...] = (check_failed_commands, check_quoted_messages)
