"""Whether etcdtui says that it has not read a withheld source."""

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.unread_sources import SourceKind, list_unread_sources
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.procedures.engine.procedure import Procedure
from tests.sim.withholding import Source

_KINDS_BY_SOURCE = {
    **dict.fromkeys((Source.API, Source.PART), (SourceKind.API,)),
    **dict.fromkeys((Source.SSH, Source.FACTS), (SourceKind.HOST,)),
    **dict.fromkeys(
        (Source.PROBE, Source.LOG), tuple(set(SourceKind) - {SourceKind.API, SourceKind.LOCATION})
    ),
    Source.ENDPOINT: (SourceKind.MEMBER,),
    Source.LOCATION: (SourceKind.LOCATION,),
}
_UNREAD_CODES = (FindingCode.NOT_READ, FindingCode.API_INCOMPLETE)
_FAILURE_CODES_BY_KIND = {
    SourceKind.API: (FindingCode.API_UNAVAILABLE,),
    SourceKind.HOST: (
        FindingCode.HOST_UNREACHABLE,
        FindingCode.HOST_UNREADABLE,
        FindingCode.NO_HOST_REACHABLE,
        FindingCode.EXEC_FORBIDDEN,
    ),
    SourceKind.MEMBER: (FindingCode.STATE_UNKNOWN,),
    SourceKind.LOCATION: (FindingCode.LOCATION_UNLISTED,),
}
UNEXPLAINED_CAUSES = (Cause.UNKNOWN, Cause.STILL_PROBING, Cause.CANNOT_PROBE, Cause.NOT_READ)


def list_unread(view, withheld):
    """Return those of the view's unread sources that are withheld."""
    return [
        source for source in list_unread_sources(view) if any(_is_same(source, item) for item in withheld)
    ]


def _is_same(source, item):
    if (source.kind, item.source) == (SourceKind.LOCATION, Source.FACTS):
        return item.name == source.name  # a host's manifests are read after its facts
    if source.kind not in _KINDS_BY_SOURCE[item.source]:
        return False
    is_whole_api = source.kind is SourceKind.API and not source.name
    return is_whole_api or item.name in (source.name, "")


def is_named_by_finding(view, withheld):
    findings = assess_cluster(view).findings
    if any(_reports(finding, source) for source in list_unread(view, withheld) for finding in findings):
        return True
    return any(_reports_unlisted_source(view, finding, item) for item in withheld for finding in findings)


def _reports(finding, source):
    is_api = source.kind is SourceKind.API
    if source.unknown.problem is None or (is_api and source.name):
        return finding.code in _UNREAD_CODES
    if finding.code in _FAILURE_CODES_BY_KIND[source.kind] and finding.subject in (source.name, ""):
        return True
    # A failure may have been merged into its cause, whose evidence then names it.
    if is_api:
        return "api" in finding.effect_keys
    if source.kind is SourceKind.HOST:
        return f"host-{source.name}" in finding.effect_keys
    return False


def _reports_unlisted_source(view, finding, item):
    """Probes, logs and the manifests on hosts are not among the unread sources. They have other findings."""
    if item.source is Source.LOCATION:
        return finding.code is FindingCode.LOCATION_UNLISTED and view.find_host(item.name) is not None
    row = assess_cluster(view).health.find_member(finding.member_id)
    if row is None or item.source not in (Source.PROBE, Source.LOG, Source.ENDPOINT):
        return False
    if item.source is Source.ENDPOINT:  # one that refuses etcdtui counts as a failed member
        return row.member.name == item.name and finding.code is FindingCode.MEMBER_FAILED
    asks_for_diagnosis = finding.step is not None and finding.step.kind is NextStepKind.DIAGNOSE
    return row.member.name == item.name and (asks_for_diagnosis or finding.cause in UNEXPLAINED_CAUSES)


def is_named_by_decision(decision, full_decision, withheld):
    """Return whether a plan lists a withheld source as unread, or a maintenance verdict has its subject."""
    if isinstance(decision.result, Procedure):
        return any(_is_same(source, item) for source in decision.result.unread for item in withheld)
    sources = list_unread(decision.view, withheld)
    subjects = [source.unknown.subject for source in sources]
    if any(source.kind is SourceKind.API and not source.name for source in sources):
        subjects += [part.subject for part in ApiPart]
    doubts = [reason.message for reason in decision.result.obstacles]
    if any(subject in message for subject in subjects for message in doubts):
        return True
    # What is not among the unread sources needs a new doubt that names its member.
    names = [item.name for item in withheld if item.source in (Source.PROBE, Source.LOG, Source.ENDPOINT)]
    new_doubts = set(doubts) - {reason.message for reason in full_decision.result.obstacles}
    return any(name in message for name in names for message in new_doubts)
