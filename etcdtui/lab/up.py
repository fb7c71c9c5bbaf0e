"""`etcdtui lab up`: runs a lab in the foreground until it is stopped."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import sys
import threading
import zoneinfo
from collections.abc import Callable, Iterator
from pathlib import Path

from etcdtui.children.reaper import Reaper
from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.lab import control
from etcdtui.lab import paths as places
from etcdtui.lab.faults import actions
from etcdtui.lab.faults.nodes import HIGHLY_AVAILABLE, NODES_OF
from etcdtui.lab.hosts.sshd import KINDS as SSH_KINDS
from etcdtui.lab.hosts.sshd import NONE as NO_SSH
from etcdtui.lab.releases import DEFAULT, ERAS
from etcdtui.lab.supervisor import Supervisor
from etcdtui.lab.timing import Pace

KEYS = 3000
FAILED, USAGE = 1, 64  # 64 as everywhere in etcdtui
_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def run(
    directory: Path,
    *,
    nodes: int | None = None,
    topology: str = HIGHLY_AVAILABLE,
    etcd_dir: Path | None = None,
    ssh: str = "auto",
    keys: int = KEYS,
    pace: float = 1.0,
    era: str = DEFAULT.name,
    timezone: str = "",
    say: Callable[[str], None] = print,
    until_stdin_closes: bool = False,
) -> int:
    """Run a lab in ``directory`` until a signal arrives or standard input closes, then remove everything.

    Once the lab is up, print the path of its clusters.toml. Return 0, EXIT_FAILED after an error message, or
    EXIT_USAGE.
    """
    nodes = NODES_OF[topology] if nodes is None else nodes
    try:
        directory = checked(directory, nodes=nodes, ssh=ssh, keys=keys, pace=pace, timezone=timezone)
        made = _claim(directory)
    except EtcdTuiError as exc:
        say(str(exc))
        return USAGE
    say = _unbreakable(say)
    ending = threading.Event()
    with _until(ending, until_stdin_closes):
        reaper = Reaper()
        for path in made:
            reaper.remove(path)
        lab = None
        try:
            lab = Supervisor(
                directory,
                reaper,
                say,
                nodes=nodes,
                etcd_dir=etcd_dir,
                ssh=ssh,
                pace=Pace().scaled(pace),
                era=ERAS[era],
                timezone=timezone,
            )
            supervisor = lab
            server = control.ControlServer(
                directory, lambda name, node: actions.perform(supervisor, name, node)
            )
            server.publish(os.getpid())
            lab.start(keys)
            if topology != HIGHLY_AVAILABLE:
                actions.perform(supervisor, "topology", topology)
            say(str(lab.plan.config))
            ending.wait()
            server.close()
            return 0
        except EtcdTuiError as exc:
            say(str(exc))
            return FAILED
        except OSError as exc:
            say(f"Cannot build the lab in {directory}: {exc}.")
            return FAILED
        finally:
            if lab is not None:
                lab.close()
            reaper.finish()


def _unbreakable(say: Callable[[str], None]) -> Callable[[str], None]:
    # A closed output must not prevent the cleanup.
    def speak(line: str) -> None:
        with contextlib.suppress(OSError):
            say(line)

    return speak


def checked(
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


def _claim(directory: Path) -> list[Path]:
    """Create or take over the directory, and return the paths to remove at the end.

    Raises NotAllowed or ConfigError.
    """
    try:
        if not directory.exists():
            directory.mkdir(parents=True, mode=0o700)
            return [directory]
        if places.lab_file(directory).exists():
            _take_over(directory)
        elif any(directory.iterdir()):
            raise NotAllowed(f"{directory} is not empty and is not a lab.", "Use a new or empty directory.")
    except OSError as exc:
        raise ConfigError(f"Cannot create the lab's directory {directory}: {exc.strerror}.") from exc
    return [directory / name for name in _OURS]


# Everything that a lab creates in its directory.
_OURS = (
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


def _take_over(directory: Path) -> None:
    pid = int(control.read(directory).get("pid", 0))
    with contextlib.suppress(EtcdTuiError):
        control.send(directory, "status", timeout=5)
        raise NotAllowed(
            f"A lab is running in {directory} (process {pid}).", "Stop it, or use another directory."
        )
    leftovers = Reaper()
    for name in _OURS:
        leftovers.remove(directory / name)
    leftovers.finish()


@contextlib.contextmanager
def _until(ending: threading.Event, until_stdin_closes: bool) -> Iterator[None]:
    """Set ``stopping`` at the first signal, or when standard input closes."""
    main = threading.current_thread() is threading.main_thread()
    before = {}
    if main:
        for number in _SIGNALS:
            before[number] = signal.signal(number, lambda *_: ending.set())
    if until_stdin_closes:
        threading.Thread(target=_wait_for_end_of_input, args=(ending,), daemon=True).start()
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _wait_for_end_of_input(ending: threading.Event) -> None:
    with contextlib.suppress(OSError):
        while os.read(sys.stdin.fileno(), 4096):
            pass
    ending.set()
