"""Opens the dashboard for a cluster.

Slow imports are inside the functions that need them.
"""

from __future__ import annotations

import argparse
import gc
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.cluster import load_cluster_config, make_cluster, require_valid_kubeconfig_flags
from etcdtui.cli.options import EXIT_INTERNAL_ERROR
from etcdtui.cli.saved_files import has_terminal, load_saved_files
from etcdtui.errors import ConfigError
from etcdtui.guidance.current_hints import format_cli_command, use_hint_style

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.monitoring import Cluster
    from etcdtui.monitoring.saved.loading import SavedCluster
    from etcdtui.ui.app import EtcdTui
    from etcdtui.ui.terminal_app import TerminalApp

    MakeApp = Callable[[Cluster], EtcdTui]

M_ARENA_MAX = -8  # from malloc.h


@contextmanager
def _suspend_garbage_collection() -> Iterator[None]:
    """Nearly every object that the start creates stays alive, so scanning them is wasted time.

    The app turns the collection on again once it has started.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


@_suspend_garbage_collection()
def run_dashboard(options: argparse.Namespace) -> int:
    """Open the dashboard, which is what ``etcdtui`` does without a command."""
    if "saved_paths" in options:
        _require_terminal(
            Advice("In a script, use", format_cli_command("status --from PATH")), options.saved_paths
        )
    if saved := load_saved_files(options, needs_keys=True):
        return _show_saved_cluster(saved, mouse=not options.no_mouse)
    config = _select_initial_cluster(options)
    if config is not None:
        require_valid_kubeconfig_flags(options, config)
    _require_terminal(
        Advice(
            "In a script, use",
            format_cli_command("status"),
            "For past runs, use",
            format_cli_command("journal"),
        )
    )
    return _run_with_context_switching(options, config)


def _select_initial_cluster(options: argparse.Namespace) -> ClusterConfig | None:
    """Of several configured clusters, return that of oc's current context, or None to ask the user."""
    from etcdtui.config.clusters import ClusterNotChosen, load_config
    from etcdtui.config.selection import find_current_entry
    from etcdtui.config.user import get_config_path

    try:
        return load_cluster_config(options)
    except ClusterNotChosen:
        entry = find_current_entry(load_config(vars(options).get("config") or get_config_path()).clusters)
        if entry is None:
            return None
        options.cluster = entry.name  # for the commands that the dashboard prints, too
        return load_cluster_config(options)


def _require_terminal(hint: str, saved_paths: Sequence[Path] = ()) -> None:
    if not has_terminal(saved_paths):
        raise ConfigError("The dashboard needs a terminal.", hint)


@use_hint_style(None)
def _show_saved_cluster(saved: SavedCluster, *, mouse: bool) -> int:
    from etcdtui.ui.app import EtcdTui
    from etcdtui.ui.saved_ports import NoProcedures, SavedClusterPort

    app = EtcdTui(SavedClusterPort(saved), NoProcedures())
    app.run(mouse=mouse)
    if app.failure:
        raise app.failure
    return _get_exit_code(app)


@use_hint_style(None)
def _run_with_context_switching(options: argparse.Namespace, config: ClusterConfig | None) -> int:
    """Run the dashboard until the user quits. Each cluster gets a new app, so that no state carries over."""
    from etcdtui.cli.contexts import Contexts
    from etcdtui.config.user import get_state_directory
    from etcdtui.procedures.service import Operations
    from etcdtui.ui.app import EtcdTui

    def make_app(cluster: Cluster) -> EtcdTui:
        return EtcdTui(cluster, Operations(cluster, get_state_directory()), contexts=contexts)

    contexts = Contexts(options, config)
    if config is not None:
        cluster = make_cluster(config)
    else:
        from etcdtui.ui.cluster_chooser import ClusterChooser

        chooser = ClusterChooser(contexts)
        chooser.run(mouse=not options.no_mouse)
        if chooser.failure:
            raise chooser.failure
        if chooser.chosen is None:
            return _get_exit_code(chooser)
        cluster = contexts.switch_to(chooser.chosen)
    while True:
        with use_hint_style(None, contexts.current_options):
            app = _run_app(cluster, make_app, mouse=not options.no_mouse)
        if app.return_code or app.next_context is None:
            return _get_exit_code(app)
        cluster = contexts.switch_to(app.next_context)


@use_hint_style(None)
def open_dashboard(config: ClusterConfig, make_app: MakeApp, *, mouse: bool) -> int:
    """Run the dashboard for one cluster, without context switching, and return the exit code."""
    return _get_exit_code(_run_app(make_cluster(config), make_app, mouse=mouse))


def _run_app(cluster: Cluster, make_app: MakeApp, *, mouse: bool) -> EtcdTui:
    """Run the app until it exits, close the cluster, and return the app."""
    _share_one_heap()
    cluster.expect_start()  # keys that were typed early act before the app starts it
    cluster.start_diagnosing()
    cluster.set_history_span(0)  # until the graphs are shown
    cluster.start_prometheus_polling()
    app = make_app(cluster)
    try:
        app.run(mouse=mouse)
    finally:
        cluster.close()
    report_unfinished_run(app)
    if app.failure:
        raise app.failure
    return app


def _share_one_heap() -> None:
    """glibc gives threads heaps of their own, each of which stays at its peak. Ours would waste 15 MB."""
    import ctypes

    if mallopt := getattr(ctypes.pythonapi, "mallopt", None):  # macOS has none
        mallopt(M_ARENA_MAX, 1)


def report_unfinished_run(app: EtcdTui) -> None:
    run = app.controller.run
    if run is not None and run.is_running:
        with suppress(OSError):  # the terminal may be gone
            print(run.describe_interruption(), flush=True)


def _get_exit_code(app: TerminalApp) -> int:
    return EXIT_INTERNAL_ERROR if app.return_code else 0  # the error was printed
