"""The codes of findings and causes are a public interface."""

from __future__ import annotations

import re
from importlib.resources import files

import pytest

from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode


@pytest.mark.parametrize(("field", "codes"), [("code", FindingCode), ("cause", Cause)])
def test_manual_lists_exactly_the_codes_that_exist(field, codes):
    paragraphs = (files("etcdtui.manual") / "json.md").read_text().split("\n\n")
    listing = next(paragraph for paragraph in paragraphs if paragraph.startswith(f"`{field}` is"))
    documented = set(re.findall(r"`(.+?)`", listing)) - {field, "null"}
    assert sorted(documented) == sorted(code.value for code in codes.__members__.values())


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
