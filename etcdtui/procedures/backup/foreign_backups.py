"""Describe the backups that retention rules never remove because of their origin. This module does no I/O."""

from collections.abc import Mapping

from etcdtui.model.backups.locations import Location
from etcdtui.model.backups.origin import Origin
from etcdtui.model.backups.retention import RetentionResult
from etcdtui.text import format_count, join_with_and

MAX_LISTED_STAMPS = 5  # per location, newest first
_ORIGIN_DESCRIPTIONS = {Origin.BEFORE_RESTORE: "from before a restore", Origin.OTHER: "from another cluster"}
_ADVICE_BY_ORIGIN = {
    Origin.BEFORE_RESTORE: "No rule removes backups from before a restore, because you may need to go back.",
    Origin.OTHER: "Another cluster may be using the same location. Give each cluster its own name in "
    "clusters.toml, or its own directory or prefix. Remove its backups only if that cluster "
    "no longer exists.",
}


def describe_exempt_backups(rulings: Mapping[Location, RetentionResult]) -> str:
    """Describe, by location, the backups that are kept because of their origin, if there are any."""
    messages = []
    advice: dict[Origin, str] = {}
    for location, ruling in rulings.items():
        for origin, origin_text in _ORIGIN_DESCRIPTIONS.items():
            stamps = [
                kept_backup.backup.key.file_set.stamp  # type: ignore[attr-defined]
                for kept_backup in ruling.keep
                if kept_backup.backup.origin is origin
            ]
            if not stamps:
                continue
            listed = stamps[:MAX_LISTED_STAMPS]
            if len(stamps) > MAX_LISTED_STAMPS:
                listed.append(f"{len(stamps) - MAX_LISTED_STAMPS} older")
            verb = "is" if len(stamps) == 1 else "are"
            summary = f"{format_count(len(stamps), 'backup')} {origin_text} {verb} kept"
            messages.append(f"{summary} {location.phrase}: {join_with_and(listed)}.")
            advice[origin] = _ADVICE_BY_ORIGIN[origin]
    return " ".join((*messages, *advice.values()))
