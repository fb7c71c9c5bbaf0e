"""Opens the dashboard for a cluster.

Slow imports are inside the functions that need them.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING

from etcdtui.cli.cluster import cluster_config, cluster_of
from etcdtui.cli.options import BROKEN
from etcdtui.errors import ConfigError

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.monitoring import Cluster
    from etcdtui.ui.ports import ClusterPort

    Watch = Callable[[Cluster], ClusterPort]


def run(options: argparse.Namespace) -> int:
    """``etcdtui`` without a command."""
    config = cluster_config(options)
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise ConfigError("The dashboard needs a terminal.", "Without one: etcdtui status, etcdtui journal.")
    return open_dashboard(config, mouse=not options.no_mouse)


def open_dashboard(config: ClusterConfig, *, mouse: bool, watch: Watch | None = None) -> int:
    """Returns the exit code when the user quits. ``watch`` wraps the cluster, for example to observe it."""
    from etcdtui.config.user import state_directory
    from etcdtui.procedures.service import Operations
    from etcdtui.ui.app import EtcdTui

    cluster = cluster_of(config)
    cluster.keep_diagnosing()
    cluster.follow_prometheus()
    operations = Operations(cluster, state_directory())
    app = EtcdTui(watch(cluster) if watch else cluster, operations)
    try:
        app.run(mouse=mouse)
    finally:
        cluster.close()
    if app.failure:
        raise app.failure
    return BROKEN if app.return_code else 0  # the error was printed
