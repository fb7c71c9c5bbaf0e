"""Clients that keep writing, to the API or to etcd, and record which writes were acknowledged and when."""

import threading
import time
import uuid
from base64 import b64decode, b64encode
from contextlib import suppress
from itertools import count, pairwise

from tests.rig.layout import API
from tests.rig.nodes import ELECTION_TIMEOUT_MS
from tests.rig.openshift import request_json
from tests.support.waiting import poll_until

WRITE_INTERVAL_SECONDS = 0.5
# A follower waits up to twice the timeout before it campaigns, and a vote can fail. This allows three rounds.
# The restart of a voter that the quorum needs takes far longer: see the init containers in README.md.
MAX_ELECTION_SECONDS = 3 * 2 * ELECTION_TIMEOUT_MS / 1000
CONFIG_MAPS = f"{API}/api/v1/namespaces/default/configmaps"
CONFIG_MAP_KEYS = "/kubernetes.io/configmaps/default/"


class Writer:
    """Calls ``write`` with a new name at every interval, also while earlier writes hang.

    The first write and the last one are acknowledged, so the gaps cover all the time inside the context.
    """

    def __init__(self, write):
        self.acknowledged_at = {}  # by name
        self._write, self._prefix = write, f"write-{uuid.uuid4().hex[:8]}"
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._write_loop, daemon=True)

    def __enter__(self):
        self._thread.start()
        self._wait_for_next_write()
        return self

    def __exit__(self, error_type, *_):
        try:
            if error_type is None:
                self._wait_for_next_write()
        finally:
            self._stopping.set()
            self._thread.join()

    @property
    def gaps(self):
        """The seconds between each two acknowledgements."""
        return [later - earlier for earlier, later in pairwise(sorted(self.acknowledged_at.values()))]

    @property
    def outages(self):
        """The gaps that no election explains."""
        return [round(gap, 1) for gap in self.gaps if gap > MAX_ELECTION_SECONDS]

    def _wait_for_next_write(self):
        before = len(self.acknowledged_at)
        poll_until(lambda: len(self.acknowledged_at) > before)

    def _write_loop(self):
        attempts = []
        for number in count():
            attempts.append(threading.Thread(target=self._try_write, args=(f"{self._prefix}-{number}",)))
            attempts[-1].start()
            if self._stopping.wait(WRITE_INTERVAL_SECONDS):
                break
        for attempt in attempts:
            attempt.join()

    def _try_write(self, name):
        with suppress(OSError):
            if self._write(name):
                self.acknowledged_at[name] = time.monotonic()


def create_config_map(name):
    return request_json(CONFIG_MAPS, {"metadata": {"name": name}}, keeps_connection=True)


def put_key(node, name):
    return request_json(f"{node.client_url}/v3/kv/put", {"key": _encode(f"/{name}")}, keeps_connection=True)


def list_stored_config_maps(node):
    """Return the names in this member's own data, which no cache of an API server can supply."""
    answer = request_json(f"{node.client_url}/v3/kv/range", _select_writes() | {"keys_only": True})
    return {b64decode(entry["key"]).decode().removeprefix(CONFIG_MAP_KEYS) for entry in answer.get("kvs", ())}


def delete_config_maps(node):
    """Delete those of all writers. The API would delete them one by one."""
    request_json(f"{node.client_url}/v3/kv/deleterange", _select_writes())


def _select_writes():
    return {"key": _encode(f"{CONFIG_MAP_KEYS}write-"), "range_end": _encode(f"{CONFIG_MAP_KEYS}write.")}


def _encode(text):
    return b64encode(text.encode()).decode()
