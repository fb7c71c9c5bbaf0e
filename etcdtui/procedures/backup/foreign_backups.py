"""Describe the backups that retention rules never remove because of their origin. This module does no I/O."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product

from etcdtui.model.backups.locations import HERE, Location
from etcdtui.model.backups.origin import Origin
from etcdtui.model.backups.retention import Doomed
from etcdtui.text import counted, listed

MOST = 5  # per location, newest first
_WORDS = {Origin.BEFORE_RESTORE: "from before a restore", Origin.OTHER: "from another cluster"}


def where(label: str) -> str:
    """Format a location for the beginning of a sentence."""
    return "Here" if label == HERE.label else f"On {label}"


def strangers(ruled: Mapping[Location, Doomed]) -> str:
    """Describe, by location, the backups that are kept because of their origin, if there are any."""
    sentences = []
    for (place, ruling), (origin, words) in product(ruled.items(), _WORDS.items()):
        stamps = [r.backup.key.set.stamp for r in ruling.keep if r.backup.origin is origin]  # type: ignore[attr-defined]
        if stamps:
            rest = len(stamps) - MOST
            older = [f"{rest} older"] if rest > 0 else []
            named = listed([*stamps[:MOST], *older])
            verb = "is" if len(stamps) == 1 else "are"
            stay = f"{counted(len(stamps), 'backup')} {words} {verb} kept"
            sentences.append(f"{where(place.label)}, {stay}: {named}.")
    if sentences:
        sentences.append("No rule removes these; remove them by hand.")
    return " ".join(sentences)
