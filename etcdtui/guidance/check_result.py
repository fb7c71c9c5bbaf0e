"""The result of checking whether an action is allowed.

Steps pass results on as named values in ``facts``. Messages are for people and may be reworded, so no verdict
or action depends on them, except in the migration of the oldest journal records. Output only compares
messages to avoid repeats, and adjusts their capitals and punctuation.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.guidance.refusals import Refusal


@dataclass(frozen=True, slots=True)
class CheckResult:
    """Whether an action is allowed, with a reason for the user in either case.

    ``facts`` holds named, JSON-compatible values for code that uses the result later.
    """

    allowed: bool
    reason: str
    facts: Mapping[str, Any] = field(default_factory=dict)
    code: Refusal = Refusal.UNSPECIFIED  # set when the action is refused
