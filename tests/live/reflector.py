"""Watches the API of a lab like client-go's reflector: lists once, then watches from that revision."""

import contextlib
import http.client
import json
import ssl
import threading
from collections.abc import Iterator
from types import TracebackType
from typing import Any, Self
from urllib.parse import urlencode, urlsplit

from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT, poll_until

CONFIGMAPS = "/api/v1/configmaps"
_BACKOFF_SECONDS = 0.2
_WATCH_SECONDS = 300  # seconds of one watch
Item = tuple[str, str]  # resourceVersion, and the data as JSON (for most keys, a digest of the value)


def get_object_key(item: Any) -> str:
    return f"{item['metadata']['namespace']}/{item['metadata']['name']}"


def get_version_and_digest(item: Any) -> Item:
    return item["metadata"]["resourceVersion"], json.dumps(item.get("data"), sort_keys=True)


class ApiConnection:
    """A connection to the API of a lab."""

    def __init__(self, lab: Lab) -> None:
        kubeconfig = json.loads((lab.directory / "kubeconfig").read_text())
        self._headers = {"Authorization": f"Bearer {kubeconfig['users'][0]['user']['token']}"}
        context = ssl.create_default_context(cafile=str(lab.directory / "api" / "ca.crt"))
        url = urlsplit(kubeconfig["clusters"][0]["cluster"]["server"])
        assert url.hostname
        self._connection = http.client.HTTPSConnection(
            url.hostname, url.port, timeout=_WATCH_SECONDS + 10, context=context
        )

    def get(self, path: str, **query: str | int) -> http.client.HTTPResponse:
        """Raises OSError or HTTPException."""
        self._connection.request("GET", f"{path}?{urlencode(query)}", headers=self._headers)
        return self._connection.getresponse()

    def get_json(self, path: str, **query: str | int) -> tuple[int, Any]:
        with self.get(path, **query) as response:
            return response.status, json.loads(response.read())

    def watch(self, path: str = CONFIGMAPS, **query: str | int) -> Iterator[Any]:
        """Start a watch; returns its events until it ends. Raises OSError or HTTPException."""
        response = self.get(path, watch="true", **query)
        if response.status != 200:
            raise OSError(f"{response.status} {response.read()!r}")
        return self._events(response)

    @staticmethod
    def _events(response: http.client.HTTPResponse) -> Iterator[Any]:
        with response:
            while line := response.readline():
                yield json.loads(line)

    def close(self) -> None:
        self._connection.close()


class Reflector:
    """Runs in a separate thread until closed.

    ``items``: by namespace/name, as received. ``relists``: number of repeated lists. ``watches``: number of
    started watches. ``last_revision``: start of the next watch.
    """

    def __init__(self, server, path: str = CONFIGMAPS, connect=ApiConnection) -> None:
        self._server, self._path, self._connect = server, path, connect
        self.items: dict[str, Item] = {}
        self.relists, self.watches = -1, 0
        self.last_revision = ""
        self._closing = threading.Event()
        self._watching = threading.Event()
        self._api: ApiConnection | None = None
        self._thread = threading.Thread(target=self._work, name="reflector", daemon=True)
        self._thread.start()

    def __enter__(self) -> Self:
        assert self._watching.wait(WAIT_TIMEOUT)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, exc: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        self._closing.set()
        poll_until(self._try_to_stop, "the reflector did not end")

    def _try_to_stop(self) -> bool:
        self._disconnect()  # again and again, because it may be connecting
        self._thread.join(0.1)
        return not self._thread.is_alive()

    def _disconnect(self) -> None:
        api = self._api
        connection = api._connection.sock if api else None
        if connection is not None:
            with contextlib.suppress(OSError):
                connection.shutdown(2)

    def _work(self) -> None:
        listing, since = True, ""
        while not self._closing.is_set():
            try:
                self._api = self._connect(self._server)
                if listing and self._list(since):
                    listing = False
                elif listing:
                    since = ""  # its last revision is above the present one: list the present state
                elif not self._watch():
                    # Like client-go: the result must be at least as recent as the last one.
                    listing, since = True, self.last_revision
            except OSError, http.client.HTTPException, ValueError:
                pass
            finally:
                if self._api is not None:
                    self._api.close()
            self._closing.wait(_BACKOFF_SECONDS)

    def _list(self, since: str) -> bool:
        assert self._api
        status, response = self._api.get_json(self._path, **({"resourceVersion": since} if since else {}))
        causes = [cause["reason"] for cause in response.get("details", {}).get("causes", ())]
        if "ResourceVersionTooLarge" in causes or status == 410:
            return False
        if status != 200:
            raise OSError(response["message"])
        self.items = {get_object_key(item): get_version_and_digest(item) for item in response["items"]}
        self.last_revision = response["metadata"]["resourceVersion"]
        self.relists += 1
        return True

    def _watch(self) -> bool:
        """False if it has to list again."""
        assert self._api
        events = self._api.watch(
            self._path, resourceVersion=self.last_revision, timeoutSeconds=_WATCH_SECONDS
        )
        self.watches += 1
        self._watching.set()
        for event in events:
            item = event["object"]
            if event["type"] == "ERROR":
                return bool(item["code"] != 410)
            if event["type"] == "DELETED":
                self.items.pop(get_object_key(item), None)
            else:
                self.items[get_object_key(item)] = get_version_and_digest(item)
            self.last_revision = item["metadata"]["resourceVersion"]
        return True


def list_current_objects(lab: Lab, path: str = CONFIGMAPS) -> dict[str, Item]:
    """List the objects that exist now."""
    api = ApiConnection(lab)
    try:
        status, response = api.get_json(path)
        assert status == 200, response
        return {get_object_key(item): get_version_and_digest(item) for item in response["items"]}
    finally:
        api.close()
