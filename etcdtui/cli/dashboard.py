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
from etcdtui.model.hints import name_command, word_hints

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.monitoring import Cluster
    from etcdtui.ui.app import EtcdTui

    MakeApp = Callable[[Cluster], EtcdTui]


def run(options: argparse.Namespace) -> int:
    """Open the dashboard, which is what ``etcdtui`` does without a command."""
    config = cluster_config(options)
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        instead = f"In a script, use {name_command('status')} or {name_command('journal')}"
        raise ConfigError("The dashboard needs a terminal.", instead)
    return _open_contexts(options, config)


@word_hints(None)
def _open_contexts(options: argparse.Namespace, config: ClusterConfig) -> int:
    """Run the dashboard until the user quits. Each cluster gets a new app, so that no state carries over."""
    from etcdtui.cli.contexts import Contexts
    from etcdtui.config.user import state_directory
    from etcdtui.procedures.service import Operations
    from etcdtui.ui.app import EtcdTui

    def make_app(cluster: Cluster) -> EtcdTui:
        return EtcdTui(cluster, Operations(cluster, state_directory()), contexts=contexts)

    contexts, cluster = Contexts(options, config), cluster_of(config)
    while True:
        app = _run_app(cluster, make_app, mouse=not options.no_mouse)
        if app.return_code or app.next_context is None:
            return _exit_code(app)
        cluster = contexts.take(app.next_context)


@word_hints(None)
def open_dashboard(config: ClusterConfig, make_app: MakeApp, *, mouse: bool) -> int:
    """Run the dashboard for one cluster, without context switching, and return the exit code."""
    return _exit_code(_run_app(cluster_of(config), make_app, mouse=mouse))


def _run_app(cluster: Cluster, make_app: MakeApp, *, mouse: bool) -> EtcdTui:
    """Run the app until it exits, close the cluster, and return the app."""
    cluster.keep_diagnosing()
    cluster.look_back(0)  # until the graphs are shown
    cluster.follow_prometheus()
    app = make_app(cluster)
    try:
        app.run(mouse=mouse)
    finally:
        cluster.close()
    if app.failure:
        raise app.failure
    return app


def _exit_code(app: EtcdTui) -> int:
    return BROKEN if app.return_code else 0  # the error was printed
