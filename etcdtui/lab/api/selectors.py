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
    if match := re.fullmatch(r"(\S+)\s+(in|notin)\s+\(([^)]*)\)", term):
        in_set = labels.get(match[1]) in [option.strip() for option in match[3].split(",")]
        return in_set == (match[2] == "in")
    if "!=" in term:
        key, _, value = term.partition("!=")
        return labels.get(key) != value
    if "=" in term:
        key, _, value = term.replace("==", "=").partition("=")
        return labels.get(key) == value
    return (term.lstrip("!") in labels) != term.startswith("!")
