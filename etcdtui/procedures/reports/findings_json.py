"""Findings and next steps in the format of the manual's json page, for commands and archives. Pure."""

from typing import Any

from etcdtui.advice_text import find_runnable_command, list_commands
from etcdtui.guidance.next_step import NextStep
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.evidence_rows import EvidenceRows


def step_to_json(step: NextStep) -> dict[str, Any]:
    return {
        "action": step.kind,
        "node": step.node or None,
        "command": step.command or find_runnable_command(step.instruction),
        "commands": list_commands(step.instruction),
        "run_on": step.host or None,
        "sentence": step.message,
        "problem": step.problem or None,
        "wait_seconds": step.wait_seconds,
        "fallback": step_to_json(step.fallback) if step.fallback else None,
    }


def evidence_to_json(rows: EvidenceRows) -> list[dict[str, Any]]:
    return [
        {"label": row.label, "value": row.value, "limit": row.limit or None, "over_limit": row.is_over_limit}
        for row in rows
    ]


def finding_to_json(finding: Finding) -> dict[str, Any]:
    return {
        "code": finding.code,
        "cause": finding.cause,
        "alert": finding.alert,
        "severity": finding.severity.value,
        "subject": finding.subject,
        "sentence": finding.summary,
        "evidence": finding.evidence_text,
        "evidence_rows": evidence_to_json(finding.evidence),
        "next_step": finding.next_step,
        **commands_to_json(finding.next_step),
    }
