"""The history concludes nothing from a time at which the members had not been read yet."""

import pytest

from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.reports.history.finding_entries import list_finding_entries
from etcdtui.procedures.reports.timeline import FindingEvent


@pytest.mark.parametrize(
    ("code", "start", "end", "is_listed"),
    [
        (FindingCode.STATE_UNKNOWN, 100, 101, False),
        (FindingCode.STATE_UNKNOWN, 100, 110, True),
        (FindingCode.MEMBER_FAILED, 2, 4, False),
        (FindingCode.MEMBER_FAILED, 2, 12, True),
        (FindingCode.MEMBER_FAILED, 100, 101, True),
    ],
)
def test_finding_is_listed_unless_a_first_connection_or_one_poll_explains_it(code, start, end, is_listed):
    finding = Finding(code, "key", Severity.CRITICAL, "Something failed.", (), make_manual_step("Look."))
    events = [FindingEvent(start, True, finding), FindingEvent(end, False, finding, is_solved=True)]
    assert bool(list(list_finding_entries(events, started=0))) is is_listed
