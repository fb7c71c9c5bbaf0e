"""Runs a real command on a simulated cluster as a shell would: as a new process that knows nothing yet.

Only the monitor is replaced. The parser, the selection of a cluster from clusters.toml, its stores, the
command's function, its waits and its output are the real ones.
"""

import io
import json
import shlex
import sys
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass
from functools import cache
from types import SimpleNamespace
from unittest.mock import patch

from etcdtui.cli import cluster as cluster_selection
from etcdtui.cli import main
from etcdtui.cli.runs import headless
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.monitoring import logged_delays
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.monitoring.first_view import wait_before_deciding
from etcdtui.monitoring.readiness import are_locations_listed
from etcdtui.procedures import service
from etcdtui.procedures.service import Operations
from etcdtui.stores.factory import open_backup_locations
from tests.search.agreement.user_files import make_environment
from tests.sim.program import INTERVALS
from tests.sim.withholding_monitor import WithholdingMonitor

DASHBOARD_SECONDS = 30.0  # that an open dashboard is given for each of its sources

_init_console = headless.Console.__init__
_get_parser = cache(main.build_parser)


@dataclass(frozen=True)
class Output:
    """``error`` is what the command raised, if anything. It then has no exit code."""

    exit_code: int | None
    stdout: str
    stderr: str
    error: EtcdTuiError | None = None

    @property
    def json(self):
        return json.loads(self.stdout)

    @property
    def text(self):
        """Everything that the user reads, on one line."""
        return " ".join(f"{self.stderr} {self.stdout} {self.error or ''}".split())


class ColdMonitor(WithholdingMonitor):
    """It has the methods with which a command starts and ends the real monitor."""

    def start(self):
        """Its sources are read from the start."""

    def close(self):
        """``start_process`` ends its threads."""


def run_command(cluster, directory, command, *, has_neighbour=False):
    """Run a line such as ``status --json``, and return its ``Output``.

    ``directory`` is this machine's state directory. The command runs on ``cluster`` itself, and takes
    simulated time. Use ``open_copy`` to ask several commands at the same moment. With ``has_neighbour``,
    clusters.toml lists another cluster first.
    """
    options = _get_parser().parse_args(shlex.split(command))
    stdout = io.TextIOWrapper(io.BytesIO(), "utf-8", write_through=True)  # extract writes bytes
    stderr, exit_code, error = io.StringIO(), None, None
    with (
        start_process(cluster, directory, has_neighbour=has_neighbour),
        use_hint_style(main.list_cluster_options(options)),
        redirect_stdout(stdout),
        redirect_stderr(stderr),
    ):
        try:
            exit_code = options.run(options)
        except EtcdTuiError as raised:
            error = raised
    return Output(exit_code, stdout.buffer.getvalue().decode(errors="replace"), stderr.getvalue(), error)


@contextmanager
def open_dashboard(cluster, directory):
    """Yield the view, the monitor and the operations of a new dashboard, once its sources have answered."""
    with start_process(cluster, directory) as make_monitor:
        monitor = make_monitor(cluster_selection.load_cluster_config(_get_parser().parse_args([])))
        wait_before_deciding(monitor)
        monitor.wait(are_locations_listed, DASHBOARD_SECONDS)
        yield diagnose_members(monitor, DASHBOARD_SECONDS), monitor, Operations(monitor, directory, INTERVALS)


@contextmanager
def open_copy(cluster):
    """Yield a copy of the cluster. The files of this machine are not copied."""
    copy = cluster.clone()
    try:
        yield copy
    finally:
        copy.scheduler.close()


@contextmanager
def start_process(cluster, directory, *, has_neighbour=False):
    """Lead the commands to the simulated cluster, and yield the function that makes their monitor."""
    environment = make_environment(cluster, directory, has_neighbour=has_neighbour)
    runtimes = []

    def make_monitor(config):
        runtimes.append(cluster.scheduler.start_process())
        locations = open_backup_locations(
            config.name, config.backups, config.stores, config.former_directories
        )
        return ColdMonitor(cluster, runtimes[-1], config, locations)

    def init_console(console, *arguments, **options):
        """Only a wait in simulated time lets the run's thread work."""
        _init_console(console, *arguments, finished_event=cluster.process.make_flag(), **options)

    with ExitStack() as patches:
        for module in _list_users_of_make_cluster():
            patches.enter_context(patch.object(module, "make_cluster", make_monitor))
        stand_ins = (
            (logged_delays, "has_any_member_logged_delays", lambda *_: False),
            (service, "Operations", lambda monitor, _: Operations(monitor, directory, INTERVALS)),
            (headless, "threading", SimpleNamespace(Event=cluster.process.make_flag)),
            (headless.Console, "__init__", init_console),
        )
        for module, name, stand_in in stand_ins:
            patches.enter_context(patch.object(module, name, stand_in))
        patches.enter_context(
            patch.dict("os.environ", environment, XDG_STATE_HOME=str(directory), COLUMNS="1000")
        )
        try:
            yield make_monitor
        finally:
            for runtime in runtimes:
                runtime.kill()


@cache
def _list_users_of_make_cluster():
    _get_parser()  # it imports every command
    modules = (module for name, module in sys.modules.items() if name.startswith("etcdtui.cli."))
    return [module for module in modules if "make_cluster" in vars(module)]
