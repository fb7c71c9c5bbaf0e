"""An etcd in memory, with the ranges and transactions of the JSON gateway that the lab's samples need."""

import base64
from collections.abc import Callable, Iterable
from typing import Any


class MemoryEtcd:
    """``write_error`` fails every write, and ``before_write`` runs once before the next transaction."""

    def __init__(self, entries: Iterable[tuple[str, bytes]]) -> None:
        self.values = {key.encode(): value for key, value in entries}
        self.revision = 1
        self._revisions = dict.fromkeys(self.values, self.revision)
        self.write_error = ""
        self.before_write: Callable[[], object] | None = None

    def post(self, path: str, request: dict[str, Any]) -> dict[str, Any]:
        response = self._read(request) if path == "/v3/kv/range" else self._run_transaction(request)
        return {**response, "header": {"revision": str(self.revision)}}

    def _select_keys(self, request: dict[str, Any]) -> list[bytes]:
        start = base64.b64decode(request["key"])
        end = base64.b64decode(request.get("range_end", "")) or start + b"\0"
        return sorted(key for key in self.values if start <= key < end)

    def _read(self, request: dict[str, Any]) -> dict[str, Any]:
        entries = [
            {
                "key": base64.b64encode(key).decode(),
                "value": base64.b64encode(self.values[key]).decode(),
                "mod_revision": str(self._revisions[key]),
            }
            for key in self._select_keys(request)
        ]
        return {"kvs": entries} if entries else {}

    def _holds(self, condition: dict[str, str]) -> bool:
        key, expected = base64.b64decode(condition["key"]), int(condition["mod_revision"])
        revision = self._revisions[key] if key in self.values else 0
        return revision == expected if condition["result"] == "EQUAL" else revision > expected

    def _run_transaction(self, request: dict[str, Any]) -> dict[str, Any]:
        callback, self.before_write = self.before_write, None
        if callback is not None:
            callback()
        succeeded = all(self._holds(condition) for condition in request.get("compare", ()))
        operations = request.get("success" if succeeded else "failure", ())
        return {"succeeded": succeeded, "responses": [self._apply(operation) for operation in operations]}

    def _apply(self, operation: dict[str, Any]) -> dict[str, Any]:
        if "requestRange" in operation:
            return {"response_range": self._read(operation["requestRange"])}
        if self.write_error:
            raise OSError(self.write_error)
        self.revision += 1
        if "requestDeleteRange" in operation:
            deleted = [self.values.pop(key) for key in self._select_keys(operation["requestDeleteRange"])]
            return {"response_delete_range": {"deleted": str(len(deleted))}}
        key, value = (base64.b64decode(operation["requestPut"][part]) for part in ("key", "value"))
        self.values[key], self._revisions[key] = value, self.revision
        return {"response_put": {}}
