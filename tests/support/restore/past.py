"""A fake API that responds to watch requests."""

from __future__ import annotations

from typing import Any

from etcdtui.errors import EtcdTuiError
from tests.support.restore.end import Found

GONE = {"type": "ERROR", "object": {"kind": "Status", "code": 410, "reason": "Expired"}}


class Asked(Found):
    """A context whose API responds to each watch with the given events or error."""

    def __init__(self, said: list[dict[str, Any]] | EtcdTuiError, **revisions: int) -> None:
        super().__init__(**revisions)
        self.said, self.asked = said, list[tuple[str, int, int]]()
        self.get_api_client = lambda: self  # type: ignore[method-assign, assignment, return-value]

    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]:
        self.asked.append((path, since, seconds))
        if isinstance(self.said, EtcdTuiError):
            raise self.said
        return self.said
