"""Runs a lab in a child process that exits with its parent. Used by `etcdtui demo` and the live tests."""

from __future__ import annotations

import contextlib
import secrets
import subprocess
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path
from typing import IO, Self

from etcdtui.children import processes
from etcdtui.errors import CommandFailed, ConfigError
from etcdtui.lab import control
from etcdtui.lab.releases import DEFAULT, ERAS


class Lab:
    """A context manager that runs a control plane. Raises ConfigError for an unknown release.

    The child process reads from a pipe. When that pipe closes, no matter how the parent exited, the child
    removes everything.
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
        era: str = DEFAULT.name,
        timezone: str = "",
        directory: Path | None = None,
        progress: Callable[[str], None] | None = None,
    ) -> None:
        if era not in ERAS:
            raise ConfigError(f"There is no lab for release {era}.", f"Known releases: {', '.join(ERAS)}.")
        self._wanted = directory
        self._words = ["--ssh", ssh, "--keys", str(keys)]
        self._words += ["--nodes", str(nodes)] if nodes is not None else []
        self._words += ["--topology", topology] if topology else []
        self._words += ["--pace", str(pace), "--release", era, "--timezone", timezone]
        self._words += ["--until-stdin-closes"]
        if etcd_dir is not None:
            self._words += ["--etcd-dir", str(etcd_dir)]
        self._progress = progress or (lambda line: None)
        self._process: subprocess.Popen[str] | None = None
        self._drain: threading.Thread | None = None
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

    def start(self) -> None:
        """Start the lab and wait until it is usable. Raises CommandFailed with the lab's last message."""
        # Keep the path short: socket paths and command lines have length limits, and users read them.
        self.directory = self._wanted or Path(tempfile.gettempdir()) / f"etcdtui-{secrets.token_hex(4)}"
        self._process = subprocess.Popen(
            processes.module("etcdtui.lab", "up", str(self.directory), *self._words),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=processes.python_environment(),
            # Ctrl-C only reaches the parent; the child ends after it.
            start_new_session=True,
        )
        assert self._process.stdout is not None
        wanted = str(self.directory / "clusters.toml")
        last = ""
        for line in self._process.stdout:
            last = line.rstrip("\n")
            if last == wanted:
                self.config = Path(last)
                self._drain = threading.Thread(target=_read_away, args=(self._process.stdout,), daemon=True)
                self._drain.start()
                return
            self._progress(last)
        self.close()
        raise CommandFailed("The lab did not come up.", last)

    def do(self, action: str, node: str | None = None, *, timeout: float = 60) -> str:
        """Run an action in the lab. Raises EtcdTuiError."""
        return control.send(self.directory, action, node, timeout=timeout)

    def close(self) -> None:
        """Stop the lab, and wait until its files are removed. It is safe to call this twice."""
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None and process.stdout is not None
        with contextlib.suppress(OSError):
            process.stdin.close()
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            # The reaper cleans up after it.
            process.kill()
            process.wait()
        if self._drain is not None:
            self._drain.join(5)
        process.stdout.close()


def _read_away(pipe: IO[str]) -> None:
    # A full pipe would block the lab.
    with contextlib.suppress(OSError, ValueError):
        for _ in pipe:
            pass
