"""Remembers which kinds the API does not have, because each request through a host starts a process."""

from collections.abc import Callable, Iterable
from typing import Any

from etcdtui.errors import NotFound
from etcdtui.openshift.node_lists import GetList

MAX_TRUST_SECONDS = 120.0


class AbsentKinds:
    """A server that is starting may deny a kind, so a denial is trusted only for as long as it has lasted."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._denied_at: dict[str, tuple[float, float]] = {}  # the first and the last time, by path
        self._listed_paths: set[str] = set()  # a denial of these is never remembered

    def is_absent(self, path: str) -> bool:
        first, last = self._denied_at.get(path, (0.0, 0.0))
        return 0 <= self._clock() - last < min(last - first, MAX_TRUST_SECONDS)

    def get_list(self, get_list: GetList, path: str, *query: Any) -> Iterable[Any]:
        now = self._clock()
        if self.is_absent(path):
            raise NotFound(f"The API has no {path}.")
        first, _ = self._denied_at.pop(path, (now, now))
        try:
            items = get_list(path, *query)
        except NotFound:
            if path not in self._listed_paths:
                self._denied_at[path] = first, now
            raise
        self._listed_paths.add(path)
        return items

    def clear(self) -> None:
        self._denied_at.clear()
