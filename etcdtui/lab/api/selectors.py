"""Label and field selectors of list requests."""

from __future__ import annotations

import re
from typing import Any

from etcdtui.lab.metadata import Document


def matches_selectors(item: Document, query: dict[str, str]) -> bool:
    """Return whether an object matches the query's labelSelector and fieldSelector.

    Equality, set and presence terms are supported.
    """
    labels: dict[str, str] = item["metadata"].get("labels", {})
    # Split at commas, except those inside a set such as "app in (a,b)".
    for term in re.split(r",(?![^(]*\))", query.get("labelSelector", "")):
        if term.strip() and not _matches_label_term(labels, term.strip()):
            return False
    for term in filter(None, query.get("fieldSelector", "").split(",")):
        path, _, expected = term.replace("==", "=").partition("=")
        value: Any = item
        for part in path.split("."):
            value = value.get(part, "") if isinstance(value, dict) else ""
        if str(value) != expected:
            return False
    return True


def _matches_label_term(labels: dict[str, str], term: str) -> bool:
    """Return whether the labels match one term of a selector: in, notin, !=, =, !KEY or KEY."""
    if match := re.fullmatch(r"(\S+)\s+(in|notin)\s+\(([^)]*)\)", term):
        key, operator, options = match.groups()
        in_set = labels.get(key) in [option.strip() for option in options.split(",")]
        return in_set if operator == "in" else not in_set
    if "!=" in term:
        key, _, value = term.partition("!=")
        return labels.get(key) != value
    if "=" in term:
        key, _, value = term.replace("==", "=").partition("=")
        return labels.get(key) == value
    if term.startswith("!"):
        return term.lstrip("!") not in labels
    return term in labels
