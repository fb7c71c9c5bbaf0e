"""How the API responds after a restore to watches that continue from an old revision. No I/O.

A watch names the last revision that the client saw. If the API does not know the later changes,
it responds with 410 Gone, and the client lists everything again. For a future revision it waits
silently. Source: kube-apiserver's watch cache, which sends 410 as an event of type ERROR;
without the cache it is an HTTP status.
"""

from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any, Final

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift.api_objects import NAMESPACE
from etcdtui.text import sanitize

TEST_WATCH_PATH: Final = f"/api/v1/namespaces/{NAMESPACE}/configmaps"
"""A small collection that exists in every cluster and changes only during rollouts of etcd."""

HTTP_GONE: Final = 410


class WatchResult(StrEnum):
    """The result of the test watch. The value continues the sentence “A watch from revision N …”."""

    GONE = "was answered with 410 Gone"
    SILENT = "stayed silent"
    CHANGES = "received changes instead of 410 Gone"
    ERROR = "was answered with an error"
    UNTRIED = "was not tried out"

    @property
    def missed_relist(self) -> bool:
        """Whether the server did not tell the client to list again."""
        return self in (WatchResult.SILENT, WatchResult.CHANGES, WatchResult.ERROR)


def classify_watch_events(events: Sequence[Mapping[str, Any]]) -> tuple[WatchResult, str]:
    """Return the result of a watch, and the message if it was an error.

    Raises UnexpectedOutput if the response is not a watch.
    """
    for event in events:
        kind, item = event.get("type"), event.get("object")
        if not isinstance(kind, str) or not isinstance(item, Mapping):
            raise UnexpectedOutput(f"The API sent an unexpected response to a watch of {TEST_WATCH_PATH}.")
        if kind == "ERROR":
            code = item.get("code")
            if code == HTTP_GONE:
                return WatchResult.GONE, ""
            return WatchResult.ERROR, sanitize(f"{code}: {item.get('message') or 'no message'}", 200)
    return (WatchResult.CHANGES if events else WatchResult.SILENT), ""
