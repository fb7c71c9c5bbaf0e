"""`etcdtui lab up`: runs a lab in the foreground until it is stopped."""

import contextlib
import os
import re
import signal
import sys
import threading
import zoneinfo
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import CommandFailed, ConfigError, EtcdTuiError, NotAllowed
from etcdtui.lab import control, paths
from etcdtui.lab.faults import actions
from etcdtui.lab.faults.nodes import HIGHLY_AVAILABLE, NODE_COUNT_BY_TOPOLOGY
from etcdtui.lab.host_programs import find_host_programs
from etcdtui.lab.hosts.sshd import NO_SSH, SSH_KINDS
from etcdtui.lab.paths import DEFAULT_STORE_NAME
from etcdtui.lab.releases import DEFAULT_RELEASE, LAB_RELEASES
from etcdtui.lab.supervisor import LabSupervisor
from etcdtui.lab.timing import LabDelays

DEFAULT_KEY_COUNT = 3000
EXIT_FAILED, EXIT_USAGE = 1, 64  # 64 as everywhere in etcdtui
_STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def run_lab(
    directory: Path,
    *,
    nodes: int | None = None,
    topology: str = HIGHLY_AVAILABLE,
    etcd_dir: Path | None = None,
    ssh: str = "auto",
    keys: int = DEFAULT_KEY_COUNT,
    pace: float = 1.0,
    stop_seconds: float | None = None,
    release: str = DEFAULT_RELEASE.name,
    timezone: str = "",
    store_name: str = DEFAULT_STORE_NAME,
    report: Callable[[str], None] = print,
    until_stdin_closes: bool = False,
) -> int:
    """Run a lab in ``directory`` until a signal arrives or standard input closes, then remove everything.

    Once the lab is up, print the path of its clusters.toml. Return 0, EXIT_FAILED after an error message, or
    EXIT_USAGE.
    """
    nodes = NODE_COUNT_BY_TOPOLOGY[topology] if nodes is None else nodes
    try:
        directory = validate_options(directory, nodes=nodes, ssh=ssh, keys=keys, pace=pace, timezone=timezone)
        host_programs = find_host_programs()
        cleanup_paths = _claim_directory(directory)
    except CommandFailed as exc:
        report(str(exc))
        return EXIT_FAILED
    except EtcdTuiError as exc:
        report(str(exc))
        return EXIT_USAGE
    delays = LabDelays().scale_by(pace)
    if stop_seconds is not None:
        delays = replace(delays, stop=stop_seconds)
    report = _ignore_output_errors(report)
    stopping = threading.Event()
    with _watch_for_shutdown(stopping, until_stdin_closes):
        reaper = Reaper()
        for path in cleanup_paths:
            reaper.register_for_removal(path)
        lab = None
        try:
            lab = LabSupervisor(
                directory,
                reaper,
                report,
                node_count=nodes,
                etcd_dir=etcd_dir,
                host_programs=host_programs,
                ssh=ssh,
                pace=delays,
                release=LAB_RELEASES[release],
                timezone=timezone,
                store_name=store_name,
            )
            supervisor = lab
            server = control.ControlServer(
                directory, lambda name, node: actions.perform_action(supervisor, name, node)
            )
            server.publish(os.getpid())
            lab.start(keys)
            if topology != HIGHLY_AVAILABLE:
                actions.perform_action(supervisor, "topology", topology)
            report(str(lab.layout.config_file))
            stopping.wait()
            server.close()
            return 0
        except EtcdTuiError as exc:
            report(str(exc))
            return EXIT_FAILED
        except OSError as exc:
            report(f"Cannot build the lab in {directory}: {exc}.")
            return EXIT_FAILED
        finally:
            if lab is not None:
                lab.close()
            reaper.finish()


def _ignore_output_errors(report: Callable[[str], None]) -> Callable[[str], None]:
    # A closed output must not prevent the cleanup.
    def report_safely(line: str) -> None:
        with contextlib.suppress(OSError):
            report(line)

    return report_safely


def validate_options(
    directory: Path, *, nodes: int, ssh: str, keys: int, pace: float = 1.0, timezone: str = ""
) -> Path:
    """Check the options and return the absolute directory. Raises ConfigError."""
    if not 1 <= nodes <= 9:
        raise ConfigError(f"A lab must have 1 to 9 nodes, not {nodes}.")
    if ssh not in (*SSH_KINDS, NO_SSH):
        raise ConfigError(f"There is no SSH server {ssh!r}.", f"Known: {', '.join(SSH_KINDS)}.")
    if keys < 0:
        raise ConfigError(f"A lab cannot have {keys} keys.")
    if not 0 <= pace <= 100:
        raise ConfigError(f"The pace must be between 0 and 100, not {pace}.")
    if timezone and timezone not in zoneinfo.available_timezones():
        raise ConfigError(f"There is no time zone {timezone!r}.", "Use a name such as Asia/Taipei.")
    # resolve() is not used, so that the path stays as the user typed it.
    directory = Path(os.path.abspath(directory.expanduser()))
    if not re.fullmatch(r"[\w./+,=@-]+", str(directory)):
        raise ConfigError(f"A lab cannot use {str(directory)!r}: the path has spaces or special characters.")
    return directory


def _claim_directory(directory: Path) -> list[Path]:
    """Create or take over the directory, and return the paths to remove at the end.

    Raises NotAllowed or ConfigError.
    """
    try:
        if not directory.exists():
            directory.mkdir(parents=True, mode=0o700)
            return [directory]
        if paths.get_lab_file_path(directory).exists():
            _clean_up_stale_lab(directory)
        elif any(directory.iterdir()):
            raise NotAllowed(f"{directory} is not empty and is not a lab.", "Use a new or empty directory.")
    except OSError as exc:
        raise ConfigError(f"Cannot create the lab's directory {directory}: {exc.strerror}.") from exc
    return [directory / name for name in _LAB_ENTRIES]


# Everything that a lab creates in its directory.
_LAB_ENTRIES = (
    "nodes",
    "image",
    "bin",
    "system",
    "api",
    "kubeconfig",
    "known_hosts",
    "operator_ed25519",
    "operator_ed25519.pub",
    "clusters.toml",
    "backups",
    "outside",
    "lab.json",
)


def _clean_up_stale_lab(directory: Path) -> None:
    """Remove the files that an earlier lab left in the directory."""
    pid = int(control.read_lab_file(directory).get("pid", 0))
    try:
        control.send_action(directory, "status", timeout=5)
    except EtcdTuiError:
        pass  # Nothing answers, so the lab is stale.
    else:
        raise NotAllowed(
            f"A lab is running in {directory} (process {pid}).", "Stop it, or use another directory."
        )
    reaper = Reaper()
    for name in _LAB_ENTRIES:
        reaper.register_for_removal(directory / name)
    reaper.finish()


@contextlib.contextmanager
def _watch_for_shutdown(stopping: threading.Event, until_stdin_closes: bool) -> Iterator[None]:
    """Set ``stopping`` at the first signal, or when standard input closes."""
    is_main_thread = threading.current_thread() is threading.main_thread()
    old_handlers = {}
    if is_main_thread:
        for signum in _STOP_SIGNALS:
            old_handlers[signum] = signal.signal(signum, lambda *_: stopping.set())
    if until_stdin_closes:
        threading.Thread(target=_wait_for_end_of_input, args=(stopping,), daemon=True).start()
    try:
        yield
    finally:
        for signum, handler in old_handlers.items():
            signal.signal(signum, handler)


def _wait_for_end_of_input(stopping: threading.Event) -> None:
    with contextlib.suppress(OSError):
        while os.read(sys.stdin.fileno(), 4096):
            pass
    stopping.set()
