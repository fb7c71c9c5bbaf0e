"""Runs a lab in a child process that exits with its parent. Used by `etcdtui demo` and the live tests."""

import contextlib
import secrets
import subprocess
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path
from typing import IO, Self

from etcdtui.child_processes import processes
from etcdtui.errors import CommandFailed, ConfigError
from etcdtui.lab import control
from etcdtui.lab.host_programs import find_host_programs
from etcdtui.lab.paths import DEFAULT_STORE_NAME
from etcdtui.lab.releases import DEFAULT_RELEASE, LAB_RELEASES
from etcdtui.lab.timing import SETUP_TIMEOUT


class Lab:
    """A context manager that runs a control plane. Raises ConfigError for an unknown release.

    The child process reads from a pipe. When that pipe closes, no matter how the parent exited, the child
    removes everything. ``while_starting`` is work for the parent to do while the child starts.
    """

    def __init__(
        self,
        *,
        nodes: int | None = None,
        topology: str = "",
        etcd_dir: Path | None = None,
        ssh: str = "auto",
        keys: int = 3000,
        pace: float = 1.0,
        release: str = DEFAULT_RELEASE.name,
        timezone: str = "",
        store_name: str = DEFAULT_STORE_NAME,
        directory: Path | None = None,
        on_progress: Callable[[str], None] | None = None,
        while_starting: Callable[[], object] = lambda: None,
    ) -> None:
        if release not in LAB_RELEASES:
            raise ConfigError(
                f"There is no lab for release {release}.", f"Known releases: {', '.join(LAB_RELEASES)}."
            )
        self._requested_directory = directory
        self._args = ["--ssh", ssh, "--keys", str(keys)]
        if nodes is not None:
            self._args += ["--nodes", str(nodes)]
        if topology:
            self._args += ["--topology", topology]
        self._args += ["--pace", str(pace), "--release", release, "--timezone", timezone]
        self._args += ["--store-name", store_name, "--until-stdin-closes"]
        if etcd_dir is not None:
            self._args += ["--etcd-dir", str(etcd_dir)]
        self._on_progress = on_progress or (lambda line: None)
        self._while_starting = while_starting
        self._process: subprocess.Popen[str] | None = None
        self._drain_thread: threading.Thread | None = None
        self.directory = Path()
        self.config = Path()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def pid(self) -> int:
        """The ID of the supervising process, or 0 if the lab has not been started."""
        return self._process.pid if self._process else 0

    @property
    def nodes_directory(self) -> Path:
        """The directory that holds the root directory of each host."""
        return self.directory / "nodes"

    def start(self) -> None:
        """Start the lab and wait until it is usable. Raises CommandFailed with the lab's last message."""
        find_host_programs()  # the child does that too, but only after seconds of imports
        # Keep the path short: socket paths and command lines have length limits, and users read them.
        self.directory = (
            self._requested_directory or Path(tempfile.gettempdir()) / f"etcdtui-{secrets.token_hex(4)}"
        )
        self._process = subprocess.Popen(
            processes.make_module_command("etcdtui.lab", "up", str(self.directory), *self._args),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=processes.make_python_environment(),
            # Ctrl-C only reaches the parent; the child ends after it.
            start_new_session=True,
        )
        self._while_starting()
        assert self._process.stdout is not None
        config_path = str(self.directory / "clusters.toml")
        last_line = ""
        for line in self._process.stdout:
            last_line = line.rstrip("\n")
            if last_line == config_path:  # the lab prints this path once it is usable
                self.config = Path(last_line)
                self._drain_thread = threading.Thread(
                    target=_drain_pipe, args=(self._process.stdout,), daemon=True
                )
                self._drain_thread.start()
                return
            self._on_progress(last_line)
        self.close()
        raise CommandFailed("The lab did not come up.", last_line)

    def run_action(self, action: str, node: str | None = None, *, timeout: float = SETUP_TIMEOUT) -> str:
        """Run an action in the lab. Raises EtcdTuiError."""
        return control.send_action(self.directory, action, node, timeout=timeout)

    def close(self) -> None:
        """Stop the lab, and wait until its files are removed. It is safe to call this twice."""
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None and process.stdout is not None
        with contextlib.suppress(OSError):
            process.stdin.close()  # tells the lab to stop
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            # The reaper cleans up after it.
            process.kill()
            process.wait()
        if self._drain_thread is not None:
            self._drain_thread.join(5)
        process.stdout.close()


def _drain_pipe(pipe: IO[str]) -> None:
    # A full pipe would block the lab.
    with contextlib.suppress(OSError, ValueError):
        for _ in pipe:
            pass
