"""The watch cache of one API server."""

from dataclasses import dataclass, replace

from tests.sim.data import EtcdState

MAX_CACHED_REVISIONS = 100_000  # real caches of rarely written kinds reach back for days


@dataclass(frozen=True)
class WatchCache:
    """``followed`` is etcd's state when it was last connected. A stale cache has ``stale_objects``."""

    followed: EtcdState
    revision: int
    listed_at: int
    stale_objects: dict | None = None

    def __deepcopy__(self, memo):
        return self

    @classmethod
    def list_from(cls, state):
        return cls(state, state.revision, state.revision)

    @property
    def is_stale(self):
        return self.stale_objects is not None

    @property
    def objects(self):
        return self.stale_objects if self.is_stale else self.followed.objects

    def follow(self, state):
        """Return the cache after it has watched etcd from its own revision.

        Only a compacted revision makes it list again. A watch from a future revision waits silently, and then
        gets only the later changes, so the cache stays stale after etcd has overtaken it.
        """
        if state is self.followed:
            return self
        is_same_history = state.origin == self.followed.origin and state.revision >= self.followed.revision
        if is_same_history and not self.is_stale:
            return WatchCache(state, state.revision, self.listed_at)
        if not is_same_history and state.compacted > self.revision + 1:
            return self.list_from(state)
        objects = self._apply_later_changes(state) if state.revision > self.revision else self.objects
        revision = max(self.revision, state.revision)
        return replace(self, followed=state, revision=revision, stale_objects=objects)

    def _apply_later_changes(self, state):
        objects = dict(self.objects)
        earlier = self.followed.objects if state.origin == self.followed.origin else {}
        for resource, stored in state.objects.items():
            deleted = earlier.get(resource, {}).keys() - stored.keys()
            kept = {name: item for name, item in objects.get(resource, {}).items() if name not in deleted}
            objects[resource] = kept | {
                name: item
                for name, item in stored.items()
                if int(item["metadata"]["resourceVersion"]) > self.revision
            }
        return objects

    def watch(self, since):
        """Return the events of a watch on objects that do not change."""
        if since < max(self.listed_at, self.revision - MAX_CACHED_REVISIONS):
            return [{"type": "ERROR", "object": {"code": 410, "message": "too old resource version"}}]
        return []
