"""Reads the firing etcd alerts from Prometheus's list of rules, as a must-gather saves it."""

from typing import Any

from etcdtui.errors import UnexpectedOutput
from etcdtui.model.cluster.measurements.prometheus_data import FiringAlert
from etcdtui.openshift.json_values import dict_at, dicts_at, parse_timestamp, text_at
from etcdtui.openshift.prometheus import merge_alerts


def parse_firing_alerts(document: Any, now: float) -> tuple[FiringAlert, ...]:
    """Raises UnexpectedOutput if it is not such a list."""
    if not (groups := dicts_at(document, "data", "groups")):
        raise UnexpectedOutput("it has no alerting rules")
    rules = (rule for group in groups for rule in dicts_at(group, "rules"))
    rows = []
    for alert in (alert for rule in rules for alert in dicts_at(rule, "alerts")):
        labels = {name: str(value) for name, value in dict_at(alert, "labels").items()}
        if text_at(alert, "state") == "firing" and labels.get("alertname", "").lower().startswith("etcd"):
            rows.append((parse_timestamp(alert.get("activeAt")) or now, labels))
    return merge_alerts(rows)
