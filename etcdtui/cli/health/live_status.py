"""Reads the status of one cluster, for ``status`` and for each row of ``status --all``."""

from __future__ import annotations

import argparse
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import load_saved_inventory, make_cluster, require_usable_kubeconfig
from etcdtui.config.user import get_state_directory
from etcdtui.errors import EtcdTuiError
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.model.assessment.assessment import Assessment
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.findings.finding import Finding


def collect_live_view(
    config: ClusterConfig, timeout: float | None, on_warning: Callable[[str], None]
) -> ClusterView:
    """Wait for a confirmed verdict, and diagnose the members. Raises ConfigError."""
    from etcdtui.monitoring.first_view import collect_status_view
    from etcdtui.monitoring.logged_delays import has_any_member_logged_delays

    require_usable_kubeconfig(config)
    limit = timeout
    if not (config.hosts or config.kubeconfig is not None or load_saved_inventory(config).hosts):
        name = sanitize(config.name)
        on_warning(
            f"{name} has neither hosts nor a kubeconfig. "
            f"Add one of them under [clusters.{name}] in clusters.toml."
        )
        limit = 0.0  # nothing can respond, but a verdict is still needed
    _warn_of_unfinished_rolling_runs(config, on_warning)
    cluster = make_cluster(config)
    cluster.extends_waits = not timeout
    cluster.start()
    try:
        check_logs = None if timeout else partial(has_any_member_logged_delays, cluster, time.time)
        return collect_status_view(
            cluster, limit, check_logs, lambda error: on_warning(sanitize(str(error), 4000))
        )
    finally:
        cluster.close()


def _warn_of_unfinished_rolling_runs(config: ClusterConfig, on_warning: Callable[[str], None]) -> None:
    """Such a run has no lock, and its reservation may have ended, so only the journal knows of it."""
    directory = get_state_directory() / "journal"
    for path in directory.glob("rolling-*.jsonl"):
        from etcdtui.procedures.journal.ownership import ClusterJournal  # slow to import

        with suppress(EtcdTuiError):
            run = ClusterJournal(directory, config, lambda: None).read_run(path.stem)
            if run.cluster == config.name and run.is_resumable:
                from etcdtui.procedures.maintenance.rolling import format_resume_command

                position = f" at “{run.last_step.title}”" if run.last_step else ""
                command = format_resume_command(run)
                message = Advice(f"A rolling run has stopped{position}. To go on with it, run:", command)
                on_warning(sanitize(message, 4000))


def choose_findings(options: argparse.Namespace, assessment: Assessment) -> tuple[Finding, ...]:
    """Return the findings to print. A lab gets no advice to upgrade its etcd."""
    from etcdtui.lab.paths import is_lab_directory

    config = vars(options).get("config")
    if config is None or not is_lab_directory(config.parent):
        return assessment.findings
    from etcdtui.drill.lab_findings import collect_lab_findings

    return collect_lab_findings(assessment)
