"""Queries OpenShift's Prometheus for firing alerts and past metrics. It is optional, and nothing waits for
it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError, EtcdTuiError, Forbidden, PodMissing, UnexpectedOutput, Unreachable
from etcdtui.model.cluster.measurements.history import Figure, History, Series
from etcdtui.model.cluster.measurements.recorded import HOUR, STEPS, Recorded
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.watchers.watcher import Watcher

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api import Api
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

EVERY = 30.0  # seconds
# Used if access is denied or Prometheus is missing, because each attempt appears in the cluster's audit log.
SELDOM = 300.0
SOON = 1.0  # Used until the API has responded. These polls send no request.


class PrometheusWatcher(Watcher):
    """Polls Prometheus. It reads only the time span that is on display, and rereads it every two steps."""

    def __init__(self, config: ClusterConfig, state: ClusterState, api: Callable[[], Api]) -> None:
        super().__init__("prometheus", state)
        self._config, self._api = config, api
        self._runners: list[PodRunner] = []  # the one that responded last comes first
        self._recorded = Recorded()
        self._span = HOUR
        self._asked: object = None  # (span, time slot, members) of the last history query

    def look_back(self, seconds: float) -> None:
        """Set how many seconds of history to read, or 0 for none."""
        before, self._span = self._span, seconds and max(seconds, HOUR)
        if self._span not in (0, before):
            self.poke()

    def round(self) -> None:
        view = self.state.view()
        self.period = SELDOM
        if self._config.kubeconfig is None:
            raise ConfigError("Prometheus is not queried without a kubeconfig.")
        if self._config.reach == "ssh":
            raise ConfigError('Prometheus is not queried with reach = "ssh".')
        self.period = SOON
        if view.api.problem is not None:
            raise Unreachable("Prometheus is queried through the API, which is failing.")
        if view.api.value is not None:
            self.period = EVERY
            self._read_alerts()
            if span := self._span:
                self._read_span(span)

    def failed(self, error: EtcdTuiError) -> None:
        alerts = self._recorded.alerts.failed(problem_of(error), self.state.clock())
        self._publish(replace(self._recorded, alerts=alerts))

    def release(self) -> None:
        for runner in self._runners:
            runner.close()

    def _read_alerts(self) -> None:
        """Read the firing alerts from whichever replica responds."""
        from etcdtui.openshift.prometheus import CONTAINER, NAMESPACE, PODS, ask_alerts, parse_alerts
        from etcdtui.remote.kubernetes.exec import Container
        from etcdtui.remote.kubernetes.pod_runner import PodRunner

        self._runners = self._runners or [
            PodRunner(Container(pod, NAMESPACE, pod, CONTAINER), self._api) for pod in PODS
        ]
        failures = []
        for _ in PODS:
            try:
                alerts = parse_alerts(self._run(ask_alerts()))
            except Forbidden as exc:
                self.period = SELDOM
                raise Forbidden(f"Prometheus needs the pods/exec permission in {NAMESPACE}.") from exc
            except (Unreachable, UnexpectedOutput) as exc:
                failures.append(exc)
                self._runners = self._runners[::-1]
            else:
                reading = self._recorded.alerts.good(alerts, self.state.clock())
                return self._publish(replace(self._recorded, alerts=reading))
        for failure in failures:
            if not isinstance(failure, PodMissing):
                raise failure
        self.period = SELDOM
        raise PodMissing(f"Prometheus is not running in {NAMESPACE}.")

    def _read_span(self, span: float) -> None:
        view, reading = self.state.view(), self._recorded.get_span(span)
        members = view.members.value.members if view.members.value else ()
        by_id = {f"{member.id:x}": member.label for member in members}
        before, self._asked = self._asked, (span, view.now // (2 * STEPS[span]), by_id)
        if self._asked == before and not self.poked:
            return
        try:
            reading = reading.good(self._read_history(span, view.now, by_id), view.now)
        except EtcdTuiError as error:
            reading = reading.failed(problem_of(error), view.now)
        self._publish(replace(self._recorded, spans={**self._recorded.spans, span: reading}))

    def _read_history(self, span: float, end: float, by_id: Mapping[str, str]) -> History:
        from etcdtui.openshift import prometheus

        series: dict[tuple[Figure, str], Series] = {}
        for figure in prometheus.FIGURES:
            found = prometheus.parse_figure(self._run(prometheus.ask_figure(figure, span, end)), span, by_id)
            series |= {(figure, name): one for name, one in found.items()}
        if not series:
            raise UnexpectedOutput("Prometheus has no etcd metrics.")
        elections = prometheus.parse_elections(self._run(prometheus.ask_elections(span, end)))
        return History(series).add_events(elections)

    def _run(self, argv: Sequence[str]) -> bytes:
        from etcdtui.openshift.prometheus import LIMIT, TIMEOUT

        runner = self._runners[0]
        done = runner.run(argv, timeout=TIMEOUT, limit=LIMIT)
        if not done.ok:
            raise Unreachable(f"Prometheus in {runner.host} is not responding: {done.reason}.")
        return done.stdout

    def _publish(self, recorded: Recorded) -> None:
        if recorded != self._recorded:
            self._recorded = recorded
            self.state.set_recorded(recorded)
