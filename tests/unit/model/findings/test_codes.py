"""Codes of findings and causes are public."""

from __future__ import annotations

import re
from enum import StrEnum
from importlib.resources import files

import pytest

from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import Code


@pytest.mark.parametrize(("field", "codes"), [("code", Code), ("cause", Cause)])
def test_manual_lists_exactly_the_codes_that_exist(field: str, codes: type[StrEnum]) -> None:
    paragraphs = (files("etcdtui.manual") / "json.md").read_text().split("\n\n")
    listing = next(one for one in paragraphs if one.startswith(f"`{field}` is"))
    documented = set(re.findall(r"`(.+?)`", listing)) - {field, "null"}
    assert sorted(documented) == sorted(code.value for code in codes.__members__.values())


@pytest.mark.parametrize(
    ("stored", "cause"),
    [
        ("process ended", Cause.PROCESS_ENDED),
        ("kubelet stopped", Cause.KUBELET_STOPPED),
        ("frozen", Cause.FROZEN),
        ("hangs", Cause.HUNG),
        ("manifest taken away", Cause.MANIFEST_AWAY),
        ("certificate expired", Cause.EXPIRED),
        ("certificate of a foreign authority", Cause.UNTRUSTED),
        ("certificate for another name", Cause.MISNAMED),
        ("certificate expires soon", Cause.EXPIRES),
        ("clock off", Cause.CLOCK),
        ("clock without a time server", Cause.CLOCK_ALONE),
        ("disk full", Cause.DISK_FULL),
        ("disk almost full", Cause.DISK_FILLS),
    ],
)
def test_code_of_a_cause_is_its_released_words_with_hyphens(stored: str, cause: Cause) -> None:
    """The migration of older records relies on that."""
    assert Cause(stored.replace(" ", "-")) is cause
