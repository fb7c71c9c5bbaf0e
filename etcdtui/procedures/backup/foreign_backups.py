"""Backups that retention rules never remove, because of their origin. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product

from etcdtui.model.backups.locations import HERE, Location
from etcdtui.model.backups.origin import Origin
from etcdtui.model.backups.retention import Doomed
from etcdtui.text import counted, listed

MOST = 5  # most stamps listed for one location, newest first
_WORDS = {Origin.BEFORE_RESTORE: "from before a restore", Origin.OTHER: "of another cluster"}


def where(label: str) -> str:
    """A location at the beginning of a sentence."""
    return "Here" if label == HERE.label else f"On {label}"


def strangers(ruled: Mapping[Location, Doomed]) -> str:
    """Sentences about backups that stay for their origin, by location; empty if there are none."""
    sentences = []
    for (place, ruling), (origin, words) in product(ruled.items(), _WORDS.items()):
        stamps = [r.backup.key.set.stamp for r in ruling.keep if r.backup.origin is origin]  # type: ignore[attr-defined]
        if stamps:
            rest = len(stamps) - MOST
            named = listed([*stamps[:MOST], *([f"{rest} older"] if rest > 0 else [])])
            stay = f"{counted(len(stamps), 'backup')} {words} {'stays' if len(stamps) == 1 else 'stay'}"
            sentences.append(f"{where(place.label)} {stay}: {named}.")
    if sentences:
        sentences.append("No rule removes these; remove them by hand.")
    return " ".join(sentences)
