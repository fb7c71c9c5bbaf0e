"""Writes the manual's page of codes from their tables: ``python -m tests.tools.codes_page``."""

import textwrap

from etcdtui.advice_text import punctuate
from etcdtui.guidance.public_code import PublicCode
from etcdtui.guidance.refusals import Refusal
from etcdtui.manual.pages import PAGES_DIRECTORY
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.procedures.doctor.results import DoctorCode

PAGE_PATH = PAGES_DIRECTORY / "codes.md"
PAGE_COLUMNS = 80
COMMANDS_BY_PLACEHOLDER = {
    "logs": "`logs`",
    "hashes": "`:hashes`",
    "space": "`space`",
    "certificates": "`help certificates`",
    "audit": "`diagnose --audit`",
}
INTRODUCTION = (
    "These values appear in the [JSON output](json.md). They keep their meaning, and later versions can add "
    "more. Each is followed by its meaning and its usual step. The program shows a more exact step where it "
    "has one. This page is generated from the program's tables."
)
SECTIONS: dict[type[PublicCode], tuple[str, str]] = {
    FindingCode: ("Finding codes", "The `code` of a finding says what was noticed."),
    Cause: (
        "Cause codes",
        "A `cause` says why a node or its member is in its state. For example, a finding with the code "
        "`member-failed` can have the cause `data-damaged`.",
    ),
    Refusal: ("Refusal codes", "The `code` of a refusal says why etcdtui does not do what was asked."),
    DoctorCode: ("Result codes of doctor", "The `code` of a check says what it found."),
}


def wrap_paragraph(text: str, indent: str = "") -> str:
    return textwrap.fill(text, PAGE_COLUMNS, subsequent_indent=indent, break_on_hyphens=False)


def describe_step(code: PublicCode) -> str:
    if not isinstance(code, Cause):
        return code.step
    return punctuate(code.step.format(again="", **COMMANDS_BY_PLACEHOLDER))


def format_codes_page() -> str:
    blocks = ["# Codes and their meanings", wrap_paragraph(INTRODUCTION)]
    for codes, (heading, description) in SECTIONS.items():
        entries = [
            wrap_paragraph(f"- `{code}`: {code.meaning}. {describe_step(code)}", "  ")
            for code in sorted(codes)
        ]
        blocks += [f"## {heading}", wrap_paragraph(description), "\n".join(entries)]
    return "\n\n".join(blocks) + "\n"


if __name__ == "__main__":
    PAGE_PATH.write_text(format_codes_page(), encoding="utf-8")
