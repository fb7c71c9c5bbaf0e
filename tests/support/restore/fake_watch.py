"""A fake API that responds to watch requests."""

from __future__ import annotations

from typing import Any

from etcdtui.errors import EtcdTuiError
from tests.support.restore.final_step_context import FakeContextWithRevisions

EXPIRED_EVENT = {"type": "ERROR", "object": {"kind": "Status", "code": 410, "reason": "Expired"}}


class FakeWatchApi(FakeContextWithRevisions):
    """A context whose API responds to each watch with the given events or error."""

    def __init__(self, response: list[dict[str, Any]] | EtcdTuiError, **revisions: int) -> None:
        super().__init__(**revisions)
        self.response, self.requests = response, list[tuple[str, int, int]]()
        self.get_api_client = lambda: self  # type: ignore[method-assign, assignment, return-value]

    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]:
        self.requests.append((path, since, seconds))
        if isinstance(self.response, EtcdTuiError):
            raise self.response
        return self.response
