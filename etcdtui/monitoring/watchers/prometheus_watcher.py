"""Asks OpenShift's Prometheus for firing alerts and past figures. It is optional: nothing waits for it."""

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

EVERY = 30.0  # seconds between two questions for alerts
SELDOM = 300.0  # the same where it is refused or missing: each attempt stands in the cluster's audit log
SOON = 1.0  # the same while the API has not answered, which costs no request


class PrometheusWatcher(Watcher):
    """Reads only the span that is looked at, and that again after two of its steps."""

    def __init__(self, config: ClusterConfig, state: ClusterState, api: Callable[[], Api]) -> None:
        super().__init__("prometheus", state)
        self._config, self._api = config, api
        self._runners: list[PodRunner] = []  # the one that answered last comes first
        self._recorded = Recorded()
        self._span = HOUR
        self._asked: object = None  # span, period of time and members of the last question for figures

    def look_back(self, seconds: float) -> None:
        """0: nothing is looked at."""
        before, self._span = self._span, seconds and max(seconds, HOUR)
        if self._span not in (0, before):
            self.poke()

    def round(self) -> None:
        view = self.state.view()
        self.period = SELDOM
        if self._config.kubeconfig is None:
            raise ConfigError("Prometheus is not asked without a kubeconfig.")
        if self._config.reach == "ssh":
            raise ConfigError('Prometheus is not asked with reach = "ssh".')
        self.period = SOON
        if view.api.problem is not None:
            raise Unreachable("Prometheus is asked through the API, which fails.")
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
        """From either replica."""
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
                raise Forbidden(f"Prometheus needs the right pods/exec in {NAMESPACE}.") from exc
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
        raise PodMissing(f"No Prometheus runs in {NAMESPACE}.")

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
            raise UnexpectedOutput("Prometheus has no figures of etcd.")
        elections = prometheus.parse_elections(self._run(prometheus.ask_elections(span, end)))
        return History(series).add_events(elections)

    def _run(self, argv: Sequence[str]) -> bytes:
        from etcdtui.openshift.prometheus import LIMIT, TIMEOUT

        runner = self._runners[0]
        done = runner.run(argv, timeout=TIMEOUT, limit=LIMIT)
        if not done.ok:
            raise Unreachable(f"Prometheus in {runner.host} does not answer: {done.reason}.")
        return done.stdout

    def _publish(self, recorded: Recorded) -> None:
        if recorded != self._recorded:
            self._recorded = recorded
            self.state.set_recorded(recorded)
