"""The codes of findings and causes are a public interface."""

from collections import Counter

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.guidance.public_code import PublicCode
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic
from tests.support.source_calls import PACKAGE, find_calls
from tests.tools.codes_page import PAGE_PATH, SECTIONS, format_codes_page

# A step tells the user what to do. Add a new verb here, unless it only restates the goal, as "Ensure" does.
STEP_VERBS = frozenset(
    """
    Add Check Choose Compact Compare Copy Correct Decide Defragment Delete Diagnose Disarm Do Download
    Exchange Find Finish First Fix Force Free Give Have Identify If Issue Keep Link List Log Make Move Name
    No Open Pass Pause Power Put Raise Read Regain Rehearse Remove Renew Repair Replace Restart Restore
    Resume Review Rotate See Set Snapshot Start Stop Take Try Turn Unpack Update Upload Use Verify Wait
    """.split()  # noqa: SIM905
)
SHARED_STEPS = {
    "Have a new one issued. Do not replace the member",
    "Identify the account from the audit log: {audit}",
    "No action needed",
    "Replace the member",
    "Stop its container so the kubelet restarts it",
}


@pytest.mark.parametrize("codes", SECTIONS)
def test_every_code_has_its_own_value_and_a_meaning(codes):
    assert len(codes) == len(codes.__members__)
    assert [code for code in codes if not (isinstance(code.meaning, str) and code.meaning)] == []


def test_every_table_of_codes_is_on_the_page():
    assert set(PublicCode.__subclasses__()) == set(SECTIONS)


@pytest.mark.parametrize("codes", SECTIONS)
def test_every_code_has_a_step_of_its_own(codes):
    """Only a step that is this concrete may be shared."""
    assert [code for code in codes if not (isinstance(code.step, str) and code.step)] == []
    assert [code for code in codes if code.step.split()[0].strip(",:") not in STEP_VERBS] == []
    counts = Counter(code.step.removesuffix(".") for code in codes)
    assert {step for step, count in counts.items() if count > 1} <= SHARED_STEPS


@pytest.mark.parametrize("code", sorted(set(Refusal) - {Refusal.UNSPECIFIED}))
def test_refusal_without_a_more_exact_step_has_that_of_its_code(code):
    assert NotAllowed("No.", code=code).hint == Obstacle(code, "no").hint == code.step
    assert NotAllowed("No.", "Do this.", code=code).hint == "Do this."


def test_finding_and_failed_check_without_a_more_exact_step_have_that_of_their_code():
    for code in FindingCode:
        for step in (None, make_manual_step("")):
            assert Finding(code, "key", Severity.ADVICE, "Seen.", step=step).next_step == code.step
    for code in set(DoctorCode) - {DoctorCode.OK, DoctorCode.NOT_CONFIGURED}:
        assert DoctorResult(Topic.API, code, "Seen.").remedy == code.step


def test_every_refusal_in_the_source_has_a_step_or_a_code():
    """The lab's refusals are about the simulation, and have no codes."""
    bare = [
        f"{path.relative_to(PACKAGE)}:{call.lineno}"
        for path, call, keywords in find_calls("NotAllowed(")
        if getattr(call.func, "id", "") == "NotAllowed" and not path.is_relative_to(PACKAGE / "lab")
        if len(call.args) < 2 and keywords.keys().isdisjoint({"hint", "next_step", "code"})
    ]
    assert bare == []


def test_page_of_codes_matches_their_tables():
    assert PAGE_PATH.read_text("utf-8") == format_codes_page(), "Run: python -m tests.tools.codes_page"


@pytest.mark.parametrize(
    ("stored", "cause"),
    [
        ("process ended", Cause.PROCESS_EXITED),
        ("kubelet stopped", Cause.KUBELET_STOPPED),
        ("frozen", Cause.FROZEN),
        ("hangs", Cause.HUNG),
        ("manifest taken away", Cause.MANIFEST_MISSING),
        ("certificate expired", Cause.CERTIFICATE_EXPIRED),
        ("certificate of a foreign authority", Cause.CERTIFICATE_UNTRUSTED),
        ("certificate for another name", Cause.CERTIFICATE_NAME_MISMATCH),
        ("certificate expires soon", Cause.CERTIFICATE_EXPIRING),
        ("clock off", Cause.CLOCK_SKEW),
        ("clock without a time server", Cause.NO_TIME_SERVER),
        ("disk full", Cause.DISK_FULL),
        ("disk almost full", Cause.DISK_ALMOST_FULL),
    ],
)
def test_cause_names_from_earlier_releases_become_codes_when_spaces_become_hyphens(stored, cause):
    """The migration of older records relies on that."""
    assert Cause(stored.replace(" ", "-")) is cause
