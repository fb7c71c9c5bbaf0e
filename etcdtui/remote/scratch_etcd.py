"""A temporary, isolated etcd on this machine, restored from a snapshot for a rehearsal.

It listens only on Unix sockets in a directory with mode 0700. No port is opened, no other user has access,
and it cannot reach a cluster. No matter how etcdtui exits, a small process (``child_processes.reaper``) kills
this etcd and deletes its directory.
"""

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

from etcdtui.child_processes import processes
from etcdtui.child_processes.etcd_binaries import EtcdBinaries
from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import Cancelled, EtcdTuiError, UnexpectedOutput
from etcdtui.etcd.logs.quotes import quote_log_text
from etcdtui.local_files import LocalFileError, require_free_space, translate_os_errors
from etcdtui.temporary_space import choose_temporary_directory
from etcdtui.text import describe_exception, format_duration, sanitize

MEMBER_NAME = "rehearsal"
CLIENT_SOCKET, PEER_SOCKET = "client:1", "peer:1"
"""Unix sockets in its directory. etcd requires them to be named like a host and a port."""

MAX_SOCKET_PATH_BYTES = 100  # a limit of the operating system
WAL_BYTES = 160 << 20  # written besides the database; each log file is preallocated at 64 MB
RESTORE_TIMEOUT = 900.0  # seconds; the restore reads and writes the whole database
START_TIMEOUT = 120.0  # seconds until it serves reads
REQUEST_TIMEOUT = 30.0  # seconds
_STOP_TIMEOUT = 10.0  # seconds for etcd to stop cleanly
_QUOTA_BYTES = 64 << 30
_MIN_FREE_BYTES = 1 << 20
_POLL_INTERVAL = 0.05
_DISK_SPACE_HINT = "Free up space there, or set TMPDIR to another directory."
_DISK_FULL_ERROR = "no space left on device"
_LOCAL_ERRORS = (
    _DISK_FULL_ERROR,
    "no such file or directory",
    "permission denied",
    "operation not permitted",
    "read-only file system",
    "cannot allocate memory",
    "too many open files",
    "disk quota exceeded",
    "input/output error",
    "unknown command",
    "unknown flag",
)
"""Errors that are caused by this machine rather than by the snapshot."""
_ETCD_VARIABLE_PREFIXES = ("ETCD_", "ETCDCTL_", "ETCDUTL_")  # these would change how the programs behave


class ScratchEtcdFailed(EtcdTuiError):
    """An etcd program failed. ``is_local_fault`` is set if the cause is this machine, not the snapshot."""

    def __init__(self, message: str, hint: str = "", *, is_local_fault: bool = False) -> None:
        super().__init__(message, hint)
        self.is_local_fault = is_local_fault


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

    Its methods raise LocalFileError (for example on a full disk), ScratchEtcdFailed, Cancelled or
    UnexpectedOutput.
    """

    def __init__(
        self, binaries: EtcdBinaries, cancelled: Callable[[], bool], snapshot_bytes: int = 0
    ) -> None:
        self._needed_bytes = snapshot_bytes + WAL_BYTES
        self._binaries, self._cancelled = binaries, cancelled
        self._etcd: subprocess.Popen[bytes] | None = None
        self._reaper: Reaper | None = None
        self.directory = Path()

    def __enter__(self) -> Self:
        parent = choose_temporary_directory(self._needed_bytes)
        with translate_os_errors("A directory for the rehearsal cannot be created"):
            # mkdtemp creates it with mode 0700. The prefix is short because socket paths are limited in
            # length.
            self.directory = Path(tempfile.mkdtemp(prefix="etcdtui-", dir=parent))
        try:
            if len(os.fsencode(self.directory / CLIENT_SOCKET)) > MAX_SOCKET_PATH_BYTES:
                raise LocalFileError(
                    f"The path {self.directory} is too long to hold a socket.",
                    "Set TMPDIR to a shorter path.",
                )
            self._reaper = Reaper()
            self._reaper.register_for_removal(self.directory)
            self._reaper.register_marker(self.directory.name)
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def database_path(self) -> Path:
        """The database file. Read it only while etcd is not running."""
        return self.directory / "data" / "member" / "snap" / "db"

    def read_snapshot_status(self, snapshot: Path) -> Mapping[str, Any]:
        """Return the output of etcd's own ``snapshot status``: revision, totalKey, totalSize and hash."""
        output = self._run_program(
            "status", [self._snapshot_tool, "snapshot", "status", str(snapshot.absolute()), "-w", "json"]
        )
        try:
            status = json.loads(output)
        except ValueError:
            status = None
        if not isinstance(status, dict):
            raise UnexpectedOutput(f"{self._snapshot_tool} printed an unreadable status for {snapshot.name}.")
        return status

    def restore(self, snapshot: Path, *, has_digest: bool = True) -> None:
        """Restore the snapshot into the data directory without changing the file.

        ``has_digest`` says whether the file ends with its digest.
        """
        require_free_space(self.directory, snapshot.stat().st_size + WAL_BYTES, _DISK_SPACE_HINT)
        args = [
            "snapshot",
            "restore",
            str(snapshot.absolute()),
            "--data-dir",
            str(self.directory / "data"),
            "--name",
            MEMBER_NAME,
        ]
        peer = f"unix://{PEER_SOCKET}"
        cluster_flags = ["--initial-cluster", f"{MEMBER_NAME}={peer}", "--initial-advertise-peer-urls", peer]
        hash_flags = [] if has_digest else ["--skip-hash-check"]
        self._run_program("restore", [self._snapshot_tool, *args, *cluster_flags, *hash_flags])

    def start(self) -> None:
        """Start etcd and wait until it serves reads."""
        client, peer = f"unix://{CLIENT_SOCKET}", f"unix://{PEER_SOCKET}"
        args = [str(self._binaries.etcd), "--name", MEMBER_NAME, "--data-dir", str(self.directory / "data")]
        args += ["--listen-client-urls", client, "--advertise-client-urls", client]
        args += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
        args += ["--initial-cluster", f"{MEMBER_NAME}={peer}", "--quota-backend-bytes", str(_QUOTA_BYTES)]
        self._etcd = self._start_program("etcd", args)
        started_at = time.monotonic()
        while True:
            self._check_running()
            with contextlib.suppress(OSError, UnexpectedOutput, http.client.HTTPException):
                status = self._send_request("maintenance/status", {})
                if int(status.get("leader", 0)):  # it serves reads once it has elected itself
                    return
            if time.monotonic() - started_at > START_TIMEOUT:
                raise ScratchEtcdFailed(
                    f"The restored etcd is not serving reads after {format_duration(START_TIMEOUT)}: "
                    f"{self._read_error_line('etcd')}.",
                    "Try again when this machine is less busy.",
                    is_local_fault=True,
                )
            self._sleep_unless_cancelled()

    def stop(self) -> None:
        """Stop etcd cleanly, so that its database can be read."""
        process, self._etcd = self._etcd, None
        if process is not None:
            processes.stop_process_group(process, _STOP_TIMEOUT)
            assert self._reaper is not None
            self._reaper.unregister_process(process.pid)

    def _send_request(self, path: str, body: Mapping[str, Any]) -> Mapping[str, Any]:
        """Send a request to the JSON gateway. Raises UnexpectedOutput for an error response, or OSError."""
        with contextlib.closing(_UnixSocketConnection(self.directory / CLIENT_SOCKET)) as connection:
            connection.request("POST", f"/v3/{path}", json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            raw = response.read()
        try:
            reply = json.loads(raw)
        except ValueError:
            reply = {}
        if response.status != 200 or not isinstance(reply, dict):
            reason = (reply.get("error") or reply.get("message")) if isinstance(reply, dict) else ""
            raise UnexpectedOutput(
                f"The restored etcd answered {response.status}: {sanitize(str(reason), 200)}."
            )
        return reply

    def query(self, path: str, body: Mapping[str, Any]) -> Mapping[str, Any]:
        """Send a request to the running etcd. Connection errors are raised as ScratchEtcdFailed."""
        try:
            return self._send_request(path, body)
        except (OSError, http.client.HTTPException) as exc:
            time.sleep(_POLL_INTERVAL)  # if etcd is exiting, let it finish so that its own error is raised
            self._check_running()
            raise ScratchEtcdFailed(
                f"The restored etcd does not answer: {describe_exception(exc)}.", is_local_fault=True
            ) from exc

    def read_revision(self) -> int:
        """Return the current revision."""
        return int(self.query("maintenance/status", {}).get("header", {}).get("revision", 0))

    def count_keys(self, revision: int) -> int:
        """Return the number of keys at that revision."""
        all_keys = {"key": _encode_base64(b"\0"), "range_end": _encode_base64(b"\0"), "count_only": True}
        return int(self.query("kv/range", {**all_keys, "revision": revision}).get("count", 0))

    def read_key(self, name: bytes, revision: int) -> KeyRecord | None:
        """Return one key at that revision, or None if it does not exist."""
        kvs = self.query("kv/range", {"key": _encode_base64(name), "revision": revision}).get("kvs") or []
        if not kvs:
            return None
        fields = kvs[0]
        return KeyRecord(
            created=int(fields.get("create_revision", 0)),
            modified=int(fields.get("mod_revision", 0)),
            version=int(fields.get("version", 0)),
            lease=int(fields.get("lease", 0)),
            value=base64.b64decode(fields.get("value", "")),
        )

    def close(self) -> None:
        """Kill etcd and delete its directory. It is safe to call this twice."""
        process, self._etcd = self._etcd, None
        if process is not None:
            processes.signal_group(process.pid, signal.SIGKILL)
            process.wait()
        if self.directory.parts:  # the path is empty until the directory is created
            shutil.rmtree(self.directory, ignore_errors=True)
        reaper, self._reaper = self._reaper, None
        if reaper is not None:
            reaper.finish()

    @property
    def _snapshot_tool(self) -> str:
        """The program that handles snapshots: etcdutl since 3.5, and etcdctl before."""
        return str(self._binaries.etcdutl or self._binaries.etcdctl)

    def _run_program(self, name: str, args: Sequence[str]) -> bytes:
        """Run a program to completion and return its standard output."""
        process = self._start_program(name, args)
        started_at = time.monotonic()
        try:
            while process.poll() is None:
                if time.monotonic() - started_at > RESTORE_TIMEOUT:
                    raise ScratchEtcdFailed(
                        f"{args[0]} did not finish within {format_duration(RESTORE_TIMEOUT)}.",
                        is_local_fault=True,
                    )
                self._sleep_unless_cancelled()
        finally:
            if process.poll() is None:
                processes.signal_group(process.pid, signal.SIGKILL)
            process.wait()
            assert self._reaper is not None
            self._reaper.unregister_process(process.pid)
        if process.returncode:
            raise self._make_exit_error(name, process.returncode, f"{Path(args[0]).name} snapshot {name}")
        return (self.directory / f"{name}.out").read_bytes()

    def _start_program(self, name: str, args: Sequence[str]) -> subprocess.Popen[bytes]:
        """Start a program in the temporary directory. Its output goes to NAME.out and NAME.log there."""
        assert self._reaper is not None
        environment = {
            key: value for key, value in os.environ.items() if not key.startswith(_ETCD_VARIABLE_PREFIXES)
        }
        environment["ETCDCTL_API"] = "3"
        # The reaper finds the process by this marker, even if etcdtui exits before reporting its PID.
        environment[processes.MARKER_VARIABLE] = self.directory.name
        with (
            translate_os_errors(f"{args[0]} cannot be run"),
            (self.directory / f"{name}.out").open("wb") as out,
            (self.directory / f"{name}.log").open("wb") as log,
        ):
            # It gets its own session, so that Ctrl-C on the terminal reaches only etcdtui.
            process = subprocess.Popen(
                args,
                env=environment,
                cwd=self.directory,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=log,
                start_new_session=True,
                pass_fds=(self._reaper.tether.fileno(),),
            )
        self._reaper.register_process_tree(process.pid)
        return process

    def _check_running(self) -> None:
        assert self._etcd is not None
        status = self._etcd.poll()
        if status is not None:
            raise self._make_exit_error("etcd", status, "the restored etcd")

    def _make_exit_error(self, name: str, status: int, subject: str) -> ScratchEtcdFailed:
        """Return the error for a program that exited with ``status``, with the reason from its log."""
        error_line = self._read_error_line(name)
        if status < 0:
            outcome = f"was killed by {signal.Signals(-status).name}"
        else:
            outcome = f"exited with code {status}"
        if not self._can_write():  # the log is on the same disk, so it cannot give this reason
            return ScratchEtcdFailed(
                f"{self.directory.parent} on this machine became full or read-only, and {subject} {outcome}.",
                _DISK_SPACE_HINT,
                is_local_fault=True,
            )
        disk_full = _DISK_FULL_ERROR in error_line.lower()
        has_local_error = any(pattern in error_line.lower() for pattern in _LOCAL_ERRORS)
        # SIGKILL comes from outside the program, for example from the out-of-memory killer.
        is_local_fault = has_local_error or status == -signal.SIGKILL
        hint = "Free up space for it, or set TMPDIR to another directory." if disk_full else ""
        return ScratchEtcdFailed(
            f"{subject[:1].upper()}{subject[1:]} {outcome}: {error_line}.",
            hint,
            is_local_fault=is_local_fault,
        )

    def _can_write(self) -> bool:
        return (
            os.access(self.directory, os.W_OK) and shutil.disk_usage(self.directory).free >= _MIN_FREE_BYTES
        )

    def _read_error_line(self, name: str) -> str:
        """Return the line of a program's output that best explains its failure."""
        lines: list[str] = []
        for suffix in ("log", "out"):
            with contextlib.suppress(OSError), (self.directory / f"{name}.{suffix}").open("rb") as file:
                file.seek(max(0, os.fstat(file.fileno()).st_size - 16_000))  # read only the end
                lines += file.read().decode("utf-8", "replace").splitlines()
        return quote_log_text(_find_error_line(lines), 400).rstrip(". ") or "no output"

    def _sleep_unless_cancelled(self) -> None:
        if self._cancelled():
            raise Cancelled("The rehearsal was stopped and its temporary files were removed.")
        time.sleep(_POLL_INTERVAL)


class _UnixSocketConnection(http.client.HTTPConnection):
    """HTTP over a Unix socket."""

    def __init__(self, path: Path) -> None:
        super().__init__("localhost", timeout=REQUEST_TIMEOUT)
        self._path = path

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(REQUEST_TIMEOUT)
        self.sock.connect(str(self._path))


def _find_error_line(lines: Sequence[str]) -> str:
    """Return the last error in etcd's log, or otherwise the last line."""
    entries = list(_parse_log_entries(lines))
    errors = [message for level, message in entries if level in ("panic", "fatal", "error")]
    messages = errors or [message for _, message in entries]
    return messages[-1] if messages else ""


def _parse_log_entries(lines: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Yield the level and message of each log line, skipping stack traces."""
    for line in lines:
        if not line.strip() or line.startswith(("goroutine ", "\t")):
            continue
        try:
            entry = json.loads(line)
        except ValueError:
            first_word = line.split(" ", 1)[0]
            level = "error" if first_word in ("Error:", "panic:") else ""
            yield level, line.strip()
            continue
        if isinstance(entry, dict):
            parts = [str(entry.get("msg", "")), str(entry.get("error", ""))]
            yield str(entry.get("level", "")), ": ".join(part for part in parts if part)


def _encode_base64(raw: bytes) -> str:
    return base64.b64encode(raw).decode()
