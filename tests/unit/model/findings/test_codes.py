"""The codes of findings and causes are a public interface."""

from __future__ import annotations

import pytest

from etcdtui.model.diagnosis.causes import Cause
from tests.tools.codes_page import PAGE_PATH, SECTIONS, format_codes_page


@pytest.mark.parametrize("codes", SECTIONS)
def test_every_code_has_its_own_value_and_a_meaning(codes):
    assert len(codes) == len(codes.__members__)
    assert [code for code in codes if not (isinstance(code.meaning, str) and code.meaning)] == []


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
