"""A temporary, isolated etcd on this machine, restored from a snapshot for a rehearsal.

It listens only on Unix sockets in a directory with mode 0700. No port is opened, no other user has access,
and it cannot reach a cluster. No matter how etcdtui exits, a small process (``children.reaper``) kills this
etcd and deletes its directory.
"""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from etcdtui.children import processes
from etcdtui.children.etcd_binaries import Binaries
from etcdtui.children.reaper import Reaper
from etcdtui.errors import Cancelled, EtcdTuiError, UnexpectedOutput
from etcdtui.local_files import LocalFault, faults, room_for
from etcdtui.text import age, clean, reason

NAME = "rehearsal"
CLIENT, PEER = "client:1", "peer:1"
"""Unix sockets in its directory. etcd requires them to be named like a host and a port."""

LONGEST = 100  # a limit of the operating system
WAL = 160 << 20  # written besides the database; each log file is preallocated at 64 MB
RESTORE = 900.0  # seconds; the restore reads and writes the whole database
START = 120.0  # seconds until it serves reads
ASK = 30.0  # seconds
_TICK = 0.05
_ROOM = "Free up space there, or set TMPDIR to another directory."
_NO_ROOM = "no space left on device"
_OF_THIS_MACHINE = (
    _NO_ROOM,
    *("no such file or directory", "permission denied", "operation not permitted", "read-only file system"),
    *("cannot allocate memory", "too many open files", "disk quota exceeded", "input/output error"),
    *("unknown command", "unknown flag"),
)
"""Errors that are caused by this machine rather than by the snapshot."""
_OURS = ("ETCD_", "ETCDCTL_", "ETCDUTL_")  # these would change how the programs behave


class Died(EtcdTuiError):
    """An etcd program failed. ``is_local_fault`` is set if the cause is this machine, not the snapshot."""

    def __init__(self, message: str, hint: str = "", *, ours: bool = False) -> None:
        super().__init__(message, hint)
        self.ours = ours


@dataclass(frozen=True, slots=True)
class KeyRecord:
    """One key in etcd, with its revisions, version, lease and value."""

    created: int
    modified: int
    version: int
    lease: int
    value: bytes


class ScratchEtcd:
    """A context manager for the temporary etcd.

    Its methods raise LocalFault (for example on a full disk), ScratchEtcdFailed, Cancelled or
    UnexpectedOutput.
    """

    def __init__(self, binaries: Binaries, cancelled: Callable[[], bool]) -> None:
        self._binaries, self._cancelled = binaries, cancelled
        self._etcd: subprocess.Popen[bytes] | None = None
        self._reaper: Reaper | None = None
        self.folder = Path()

    def __enter__(self) -> Self:
        with faults("A directory for the rehearsal cannot be created"):
            # mkdtemp creates it with mode 0700. The prefix is short because socket paths are limited in
            # length.
            self.folder = Path(tempfile.mkdtemp(prefix="etcdtui-"))
        try:
            if len(os.fsencode(self.folder / CLIENT)) > LONGEST:
                raise LocalFault(
                    f"The path {self.folder} is too long to hold a socket.",
                    "Set TMPDIR to a shorter path.",
                )
            self._reaper = Reaper()
            self._reaper.remove(self.folder)
            self._reaper.mark(self.folder.name)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def database(self) -> Path:
        """The database file. Read it only while etcd is not running."""
        return self.folder / "data" / "member" / "snap" / "db"

    def status_of(self, snapshot: Path) -> Mapping[str, Any]:
        """Return the output of etcd's own ``snapshot status``: revision, totalKey, totalSize and hash."""
        done = self._run(
            "status", [*self._tool, "snapshot", "status", str(snapshot.absolute()), "-w", "json"]
        )
        try:
            status = json.loads(done)
        except ValueError:
            status = None
        if not isinstance(status, dict):
            raise UnexpectedOutput(f"{self._tool[0]} printed an unreadable status for {snapshot.name}.")
        return status

    def restore(self, snapshot: Path, *, sealed: bool = True) -> None:
        """Restore the snapshot into the data directory without changing the file.

        ``has_digest`` says whether the file ends with its digest.
        """
        room_for(self.folder, snapshot.stat().st_size + WAL, _ROOM)
        words = [
            "snapshot",
            "restore",
            str(snapshot.absolute()),
            "--data-dir",
            str(self.folder / "data"),
            "--name",
            NAME,
        ]
        peer = f"unix://{PEER}"
        cluster = ["--initial-cluster", f"{NAME}={peer}", "--initial-advertise-peer-urls", peer]
        self._run("restore", [*self._tool, *words, *cluster, *([] if sealed else ["--skip-hash-check"])])

    def start(self) -> None:
        """Start etcd and wait until it serves reads."""
        client, peer = f"unix://{CLIENT}", f"unix://{PEER}"
        words = [str(self._binaries.etcd), "--name", NAME, "--data-dir", str(self.folder / "data")]
        words += ["--listen-client-urls", client, "--advertise-client-urls", client]
        words += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
        words += ["--initial-cluster", f"{NAME}={peer}", "--quota-backend-bytes", str(64 << 30)]
        self._etcd = self._begin("etcd", words)
        began = time.monotonic()
        while True:
            self._alive()
            with contextlib.suppress(OSError, UnexpectedOutput, http.client.HTTPException):
                if int(self.ask("maintenance/status", {}).get("leader", 0)):
                    return
            if time.monotonic() - began > START:
                raise Died(
                    f"The restored etcd is not serving reads after {age(START)}: {self._last('etcd')}.",
                    "Try again when this machine is less busy.",
                    ours=True,
                )
            self._pause()

    def stop(self) -> None:
        """Stop etcd cleanly, so that its database can be read."""
        process, self._etcd = self._etcd, None
        if process is not None:
            processes.stop(process, 10.0)
            assert self._reaper is not None
            self._reaper.forget(process.pid)

    def ask(self, path: str, body: Mapping[str, Any]) -> Mapping[str, Any]:
        """Send a request to the JSON gateway. Raises UnexpectedOutput for an error response, or OSError."""
        with contextlib.closing(_Connection(self.folder / CLIENT)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(body), {"Content-Type": "application/json"})
            answer = connection.getresponse()
            raw = answer.read()
        try:
            reply = json.loads(raw)
        except ValueError:
            reply = {}
        if answer.status != 200 or not isinstance(reply, dict):
            reason = (reply.get("error") or reply.get("message")) if isinstance(reply, dict) else ""
            raise UnexpectedOutput(f"The restored etcd answered {answer.status}: {clean(str(reason), 200)}.")
        return reply

    def read(self, path: str, body: Mapping[str, Any]) -> Mapping[str, Any]:
        """Send a request to the running etcd. Connection errors are raised as ScratchEtcdFailed."""
        try:
            return self.ask(path, body)
        except (OSError, http.client.HTTPException) as exc:
            time.sleep(_TICK)
            self._alive()
            raise Died(f"The restored etcd does not answer: {reason(exc)}.", ours=True) from exc

    def revision(self) -> int:
        """Return the current revision."""
        return int(self.read("maintenance/status", {}).get("header", {}).get("revision", 0))

    def count(self, revision: int) -> int:
        """Return the number of keys at that revision."""
        everything = {"key": _b64(b"\0"), "range_end": _b64(b"\0"), "count_only": True}
        return int(self.read("kv/range", {**everything, "revision": revision}).get("count", 0))

    def key(self, name: bytes, revision: int) -> KeyRecord | None:
        """Return one key at that revision, or None if it does not exist."""
        kvs = self.read("kv/range", {"key": _b64(name), "revision": revision}).get("kvs") or []
        if not kvs:
            return None
        numbers = [int(kvs[0].get(f, 0)) for f in ("create_revision", "mod_revision", "version", "lease")]
        created, modified, version, lease = numbers
        return KeyRecord(created, modified, version, lease, base64.b64decode(kvs[0].get("value", "")))

    def close(self) -> None:
        """Kill etcd and delete its directory. It is safe to call this twice."""
        process, self._etcd = self._etcd, None
        if process is not None:
            processes.signal_group(process.pid, signal.SIGKILL)
            process.wait()
        if self.folder.parts:
            shutil.rmtree(self.folder, ignore_errors=True)
        reaper, self._reaper = self._reaper, None
        if reaper is not None:
            reaper.finish()

    @property
    def _tool(self) -> tuple[str, ...]:
        """The program that handles snapshots: etcdutl since 3.5, and etcdctl before."""
        return (str(self._binaries.etcdutl or self._binaries.etcdctl),)

    def _run(self, name: str, words: Sequence[str]) -> bytes:
        """Run a program to completion and return its standard output."""
        process = self._begin(name, words)
        began = time.monotonic()
        try:
            while process.poll() is None:
                if time.monotonic() - began > RESTORE:
                    raise Died(f"{words[0]} did not finish within {age(RESTORE)}.", ours=True)
                self._pause()
        finally:
            if process.poll() is None:
                processes.signal_group(process.pid, signal.SIGKILL)
            process.wait()
            assert self._reaper is not None
            self._reaper.forget(process.pid)
        if process.returncode:
            raise self._dead(name, process.returncode, f"{Path(words[0]).name} snapshot {name}")
        return (self.folder / f"{name}.out").read_bytes()

    def _begin(self, name: str, words: Sequence[str]) -> subprocess.Popen[bytes]:
        assert self._reaper is not None
        environment = {k: v for k, v in os.environ.items() if not k.startswith(_OURS)}
        environment["ETCDCTL_API"] = "3"
        # The reaper finds the process by this marker, even if etcdtui exits before reporting its PID.
        environment[processes.MARK] = self.folder.name
        with (
            faults(f"{words[0]} cannot be run"),
            (self.folder / f"{name}.out").open("wb") as out,
            (self.folder / f"{name}.log").open("wb") as log,
        ):
            # It gets its own session, so that Ctrl-C on the terminal reaches only etcdtui.
            process = subprocess.Popen(
                words,
                env=environment,
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=log,
                start_new_session=True,
                pass_fds=(self._reaper.tether.fileno(),),
            )
        self._reaper.family(process.pid)
        return process

    def _alive(self) -> None:
        assert self._etcd is not None
        status = self._etcd.poll()
        if status is not None:
            raise self._dead("etcd", status, "the restored etcd")

    def _dead(self, name: str, status: int, what: str) -> Died:
        said = self._last(name)
        how = f"was killed by {signal.Signals(-status).name}" if status < 0 else f"exited with code {status}"
        full = _NO_ROOM in said.lower()
        ours = status == -signal.SIGKILL or any(words in said.lower() for words in _OF_THIS_MACHINE)
        hint = "Free up space for it, or set TMPDIR to another directory." if full else ""
        return Died(f"{what[:1].upper()}{what[1:]} {how}: {said}.", hint, ours=ours)

    def _last(self, name: str) -> str:
        """Return the line of a program's output that best explains its failure."""
        lines: list[str] = []
        for suffix in ("log", "out"):
            with contextlib.suppress(OSError), (self.folder / f"{name}.{suffix}").open("rb") as file:
                file.seek(max(0, os.fstat(file.fileno()).st_size - 16_000))
                lines += file.read().decode("utf-8", "replace").splitlines()
        return clean(_said(lines), 400).rstrip(". ") or "no output"

    def _pause(self) -> None:
        if self._cancelled():
            raise Cancelled("The rehearsal was stopped and its temporary files were removed.")
        time.sleep(_TICK)


class _Connection(http.client.HTTPConnection):
    """HTTP over a Unix socket."""

    def __init__(self, path: Path) -> None:
        super().__init__("localhost", timeout=ASK)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(ASK)
        self.sock.connect(str(self._path))


def _said(lines: Sequence[str]) -> str:
    """Return the last error in etcd's log, or otherwise the last line."""
    told = list(_sentences(lines))
    grave = [words for level, words in told if level in ("panic", "fatal", "error")]
    return (grave or [words for _, words in told] or [""])[-1]


def _sentences(lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the level and message of each log line, skipping stack traces."""
    for line in lines:
        if not line.strip() or line.startswith(("goroutine ", "\t")):
            continue
        try:
            entry = json.loads(line)
        except ValueError:
            first = line.split(" ", 1)[0]
            yield ("error" if first in ("Error:", "panic:") else ""), line.strip()
            continue
        if isinstance(entry, dict):
            words = [str(entry.get("msg", "")), str(entry.get("error", ""))]
            yield str(entry.get("level", "")), ": ".join(word for word in words if word)


def _b64(raw: bytes) -> str:
    return base64.b64encode(raw).decode()
