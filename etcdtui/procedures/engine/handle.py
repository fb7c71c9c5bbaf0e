"""A handle on a procedure that runs in its own thread."""

from contextlib import suppress

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import ClusterAccess


class RunHandle:
    """Starts the procedure, and passes answers and requests on to it."""

    def __init__(self, engine: Engine, cluster: ClusterAccess) -> None:
        self._engine, self._cluster = engine, cluster
        self._finished = cluster.runtime.make_flag()
        cluster.runtime.start_thread("procedure", self._run)

    def _run(self) -> None:
        try:
            self._engine.run()
            # If this fails, the remaining debug pods exit by themselves, and the next start deletes them.
            with suppress(EtcdTuiError):
                self._cluster.delete_debug_pods()
        finally:
            self._finished.set()

    @property
    def is_running(self) -> bool:
        return not self._finished.is_set()

    def answer(self, answer: UserAnswer) -> None:
        self._engine.answer(answer)

    def cancel(self) -> None:
        self._engine.cancel()

    def leave(self) -> None:
        """Stop following the run. Commands on hosts keep running."""
        self._engine.leave()

    def wait(self, timeout: float) -> None:
        """Wait at most ``timeout`` seconds for the run to end and its debug pods to be deleted."""
        self._finished.wait(timeout)
