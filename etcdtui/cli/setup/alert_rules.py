"""Prometheus's alert rules for a nightly backup. Pure."""

import json
from typing import Any

from etcdtui.config.new_entry import MAX_AGE_HOURS

MAX_REHEARSAL_AGE_DAYS = 8
RUN_TIMEOUT_HOURS = 4  # after which a run is stopped, so that it does not block the next night's

type Rule = dict[str, Any]


def make_timer_rules(cluster: str, *, has_rehearsal: bool) -> list[Rule]:
    own = f"cluster={json.dumps(cluster, ensure_ascii=False)}"  # PromQL has the escapes of JSON
    # Only one host gets a new backup each night, and a copy there is lost with the cluster.
    verified = f'etcdtui_backup_last_proven_timestamp_seconds{{{own},kind!="host"}}'
    rules = [
        _make_missing_rule(f"max by (cluster) ({verified})", verified),
        _make_rule(
            "EtcdBackupFailed",
            f"etcdtui_backup_last_run_success{{{own}}} != 1",
            "The last etcd backup did not reach every location.",
        ),
        _make_rule(
            "EtcdBackupUnfinished",
            f"time() - etcdtui_backup_running_since_timestamp_seconds{{{own}}} > {RUN_TIMEOUT_HOURS} * 3600",
            "An etcd backup was killed, or hangs.",
        ),
    ]
    if has_rehearsal:
        rules += [
            _make_rule(
                "EtcdRehearsalFailed",
                f"etcdtui_rehearsal_success{{{own}}} != 1",
                "The last etcd backup could not be restored in a rehearsal.",
            ),
            _make_rule(
                "EtcdRehearsalOverdue",
                f"time() - etcdtui_rehearsal_timestamp_seconds{{{own}}} > {MAX_REHEARSAL_AGE_DAYS} * 86400",
                f"No etcd backup was rehearsed for {MAX_REHEARSAL_AGE_DAYS} days.",
            ),
        ]
    return rules


def make_cronjob_rules(namespace: str, job: str) -> list[Rule]:
    succeeded = f'kube_cronjob_status_last_successful_time{{namespace="{namespace}",cronjob="{job}"}}'
    return [_make_missing_rule(succeeded, succeeded)]


def _make_missing_rule(timestamp: str, series: str) -> Rule:
    return _make_rule(
        "EtcdBackupMissing",
        f"time() - {timestamp} > {MAX_AGE_HOURS} * 3600\nor absent({series})",
        f"No verified etcd backup has left the cluster for {MAX_AGE_HOURS} hours.",
        severity="critical",
    )


def _make_rule(name: str, expression: str, summary: str, severity: str = "warning") -> Rule:
    return {
        "alert": name,
        "expr": expression,
        "for": "15m",  # outlasts a restart of the exporter
        "labels": {"severity": severity},
        "annotations": {"summary": summary},
    }
