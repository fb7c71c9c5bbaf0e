"""A fake API that responds to watch requests."""

import json
from typing import Any

from etcdtui.errors import EtcdTuiError
from tests.support.clusters.views import NODE_NAMES
from tests.support.procedures.fakes import FakeRunner
from tests.support.restore.final_step_context import FakeContextWithRevisions

EXPIRED_EVENT = {"type": "ERROR", "object": {"kind": "Status", "code": 410, "reason": "Expired"}}


class FakeOcRunner(FakeRunner):
    """A host whose oc answers every read with ``body``."""

    def __init__(self, host: str, body: str) -> None:
        super().__init__(host)
        self._body = body

    def run(self, argv, *, timeout, stdin=b""):
        marker = argv[argv.index("etcdtui-api-read") + 2]
        self.on(marker, out=f"{self._body}\n{marker} 0\n\n{marker} end\n")
        return super().run(argv, timeout=timeout, stdin=stdin)


class FakeWatchApi(FakeContextWithRevisions):
    """A context whose API servers respond to each watch with the given events or error."""

    def __init__(self, response: list[dict[str, Any]] | EtcdTuiError, **revisions: int) -> None:
        super().__init__(**revisions)
        self.runners = {name: FakeRunner(name) for name in NODE_NAMES}
        for name in NODE_NAMES:
            self.set_response(name, response)

    def set_response(self, host: str, response: list[dict[str, Any]] | EtcdTuiError) -> None:
        if isinstance(response, EtcdTuiError):
            self.runners[host] = FakeRunner(host)
            self.runners[host].on("etcdtui-api-read", raises=response)
        else:
            self.runners[host] = FakeOcRunner(host, "\n".join(map(json.dumps, response)))

    @property
    def requests(self) -> list[str]:
        return [argv[-1] for runner in self.runners.values() for argv in runner.commands]
