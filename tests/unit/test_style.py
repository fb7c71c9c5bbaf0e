"""Messages use the terms of the manual, and none of the words that the project has retired."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "etcdtui"

RETIRED_WORDS_PATTERN = re.compile(
    r"\b(?:(?:not )?well(?! as| known)|unwell|can lose (?:…|more)|debts?|owe[ds]?|owing|anew"
    r"|whole again|set aside|lies on|proven|thin(?:ned)? out|(?<!/)masters?(?!-)|mend(?:ed|s)?|mind"
    r"|the way back|goes on|outlives?|put into|bring off|brought off|dead|lives|ends the quorum|as of now"
    r"|told to stop)\b"
    r"|(?<!quorum )(?<!:)\bguard\b",
    re.IGNORECASE,
)

EXEMPT = (
    "lab",  # imitates the output of real systems
    "procedures/journal/migration.py",  # reads the messages of older versions
)
STORED_KEYS = {"guard off", "guard on", "prove anew", " goes on from "}
"""Step keys and a typed phrase. They are not messages, and must match older records."""


def list_strings(path: Path) -> Iterator[tuple[int, str]]:
    """Strings of several words, without docstrings; what an f-string fills in is left out."""
    tree = ast.parse(path.read_text(encoding="utf-8"))
    skipped: set[int] = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            skipped.add(id(node.value))
        if isinstance(node, ast.JoinedStr):
            parts = [part for part in node.values if isinstance(part, ast.Constant)]
            skipped |= {id(part) for part in parts}
            yield node.lineno, "…".join(str(part.value) for part in parts)
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in skipped:
            yield node.lineno, node.value


def list_source_files() -> list[Path]:
    exempt = [PACKAGE / name for name in EXEMPT]
    return [p for p in PACKAGE.rglob("*.py") if not any(p == f or f in p.parents for f in exempt)]


def test_messages_contain_no_retired_terms() -> None:
    violations = [
        f"{path.relative_to(PACKAGE)}:{line}: {match[0]!r} in {text[:90]!r}"
        for path in list_source_files()
        for line, text in list_strings(path)
        if " " in text.strip() and text not in STORED_KEYS and (match := RETIRED_WORDS_PATTERN.search(text))
    ]
    assert not violations, "\n".join(violations)


@pytest.mark.parametrize(
    ("text", "is_flagged"),
    [
        ("masternode3 is not well", True),
        ("masternode3 is healthy", False),
        ("The quorum guard is off", False),
        ("The guard is off", True),
    ],
)
def test_pattern_flags_retired_terms_and_accepts_current_terms(text: str, is_flagged: bool) -> None:
    assert bool(RETIRED_WORDS_PATTERN.search(text)) is is_flagged
