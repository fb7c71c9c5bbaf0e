"""Label and field selectors of list requests, and their pages."""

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
        for part in path.removesuffix("!").split("."):
            value = value.get(part, "") if isinstance(value, dict) else ""
        if (str(value) == expected) == path.endswith("!"):
            return False
    return True


def select_page(items: list[Document], query: dict[str, str]) -> tuple[list[Document], dict[str, str]]:
    """Return the requested page, and the list's metadata that leads to the next. A cache ignores limits."""
    limit = int(query["limit"]) if query.get("limit", "").isdecimal() else 0
    after = query.get("continue", "")
    if not limit or query.get("resourceVersion") == "0" or (len(items) <= limit and not after):
        return items, {}
    rest = sorted((item for item in items if _get_name(item) > after), key=_get_name)
    return rest[:limit], {"continue": _get_name(rest[limit - 1])} if len(rest) > limit else {}


def _get_name(item: Document) -> str:
    return str(item["metadata"]["name"])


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
