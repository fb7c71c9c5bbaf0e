"""SSH servers on the loopback for tests of ``remote``: OpenSSH's and one based on paramiko."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import paramiko

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.lab.hosts.certificates import generate_ssh_key, write_private_file
from etcdtui.remote.ssh.config import SshTarget, resolve_target
from etcdtui.remote.ssh.connection import ConnectTimeouts
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.support.ports import find_free_port
from tests.support.proc import read_proc_files
from tests.support.waiting import WAIT_TIMEOUT, poll_until

SSHD = shutil.which("sshd", path="/usr/sbin:/usr/local/sbin:" + os.environ.get("PATH", ""))
LONG_TIMEOUTS = ConnectTimeouts(
    tcp=WAIT_TIMEOUT, banner=WAIT_TIMEOUT, login=WAIT_TIMEOUT, channel=WAIT_TIMEOUT
)
SHORT_TIMEOUTS = ConnectTimeouts(tcp=2.0, banner=2.0, login=4.0, channel=2.0)
"""For servers that hang. Other tests use the long timeouts, which a slow machine needs."""


def make_key(path: Path, *, kind: str = "ed25519", passphrase: str = "") -> Path:
    if kind == "ed25519" and not passphrase:  # also where OpenSSH is not installed
        private, public = generate_ssh_key(path.name)
        write_private_file(path, private)
        Path(f"{path}.pub").write_text(f"{public}\n")
        return path
    subprocess.run(
        ["ssh-keygen", "-q", "-t", kind, "-N", passphrase, "-C", path.name, "-f", str(path)], check=True
    )
    return path


def list_descendants(pid: int) -> list[int]:
    """All descendants of a process."""
    stats = read_proc_files("stat").items()
    direct_children = [child for child, stat in stats if int(stat.rpartition(b") ")[2].split()[1]) == pid]
    return [descendant for child in direct_children for descendant in (child, *list_descendants(child))]


def find_processes(*argv: str) -> list[int]:
    """Processes with exactly this command line, without zombies."""
    expected = b"\0".join(arg.encode() for arg in argv) + b"\0"
    return [pid for pid, line in read_proc_files("cmdline").items() if line == expected]


class Sshd:
    """An sshd with its keys and log in a directory, together with a client key and known_hosts."""

    def __init__(self, directory: Path, *options: str) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.directory, self.options, self.port = directory, options, find_free_port()
        self.host_key = make_key(directory / "host")
        self.user_key = make_key(directory / "user")
        shutil.copy(directory / "user.pub", directory / "authorized")
        self.known = directory / "known_hosts"
        self.known.write_text(f"[127.0.0.1]:{self.port} {(directory / 'host.pub').read_text()}")
        self.log = directory / "log"
        self.process: subprocess.Popen[bytes] | None = None
        self.start()

    def start(self) -> None:
        if os.getuid() == 0:
            os.makedirs("/run/sshd", mode=0o755, exist_ok=True)
        lines = [
            *self.options,  # the first value counts
            f"Port {self.port}",
            "ListenAddress 127.0.0.1",
            f"HostKey {self.directory}/host",
            f"AuthorizedKeysFile {self.directory}/authorized",
            "PidFile none",
            "StrictModes no",
            "UsePAM no",
            "PasswordAuthentication no",
            "KbdInteractiveAuthentication no",
            "KexAlgorithms -sntrup*",  # it would take most of the time of each ssh command
            "LogLevel VERBOSE",
            "SetEnv SHLVL=5",  # prevents bash from reading the rc file of the user who runs the tests
        ]
        (self.directory / "conf").write_text("\n".join(lines) + "\n")
        assert SSHD
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [SSHD, "-D", "-e", "-f", str(self.directory / "conf")], stderr=log
            )
        poll_until(self._sends_banner)

    def _sends_banner(self) -> bool:
        try:
            with socket.create_connection(("127.0.0.1", self.port), 1.0) as sock:
                return sock.recv(4) == b"SSH-"
        except OSError:
            return False

    @property
    def pid(self) -> int:
        assert self.process
        return self.process.pid

    def sessions(self) -> list[int]:
        """Processes of sshd's connections with their children."""
        return list_descendants(self.pid)

    def logins(self) -> int:
        return self.log.read_text().count("Accepted publickey")

    def signal(self, number: signal.Signals, *pids: int) -> None:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def stop(self) -> None:
        if self.process:
            pids = self.sessions()
            self.signal(signal.SIGCONT, self.pid, *pids)
            self.signal(signal.SIGKILL, *pids, self.pid)
            self.process.wait()
            self.process = None

    def target(self, **changes: object) -> SshTarget:
        options = SshOptions(identity=str(self.user_key), known_hosts=str(self.known), config="none")
        fields = {
            "name": "master1",
            "address": "127.0.0.1",
            "port": self.port,
            "user": get_user_name(),
        } | changes
        return resolve_target(ConfiguredHost(**fields), options)  # type: ignore[arg-type]

    def runner(self, timeouts: ConnectTimeouts = LONG_TIMEOUTS, **changes: object) -> SshRunner:
        return SshRunner(self.target(**changes), timeouts=timeouts)


def get_user_name() -> str:
    import getpass

    return getpass.getuser()


class ParamikoServer(paramiko.ServerInterface):
    """A server that is not OpenSSH; runs commands with the local sh."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self.host_key = paramiko.ECDSAKey.generate()
        (directory / "host.pub").write_text(f"{self.host_key.get_name()} {self.host_key.get_base64()}\n")
        self.user_key = make_key(directory / "user")
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.known = directory / "known_hosts"
        self.known.write_text(f"[127.0.0.1]:{self.port} {(directory / 'host.pub').read_text()}")
        self.transports: list[paramiko.Transport] = []
        self.processes: list[subprocess.Popen[bytes]] = []
        self.thread = threading.Thread(target=self._serve, daemon=True)
        self.thread.start()

    def _serve(self) -> None:
        while True:
            try:
                sock, _ = self.listener.accept()
            except OSError:
                return
            transport = paramiko.Transport(sock)
            transport.add_server_key(self.host_key)
            transport.daemon = True
            self.transports.append(transport)
            with contextlib.suppress(paramiko.SSHException, EOFError):
                transport.start_server(server=self)

    def check_auth_publickey(self, username: str, key: paramiko.PKey) -> int:
        good = key == paramiko.PKey.from_path(self.user_key)
        return paramiko.AUTH_SUCCESSFUL if good else paramiko.AUTH_FAILED

    def get_allowed_auths(self, username: str) -> str:
        return "publickey"

    def check_channel_request(self, kind: str, chanid: int) -> int:
        return paramiko.OPEN_SUCCEEDED if kind == "session" else paramiko.OPEN_FAILED_UNKNOWN_CHANNEL_TYPE

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        process = subprocess.Popen(
            ["sh", "-c", command.decode()],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
            bufsize=0,
        )
        self.processes.append(process)
        threading.Thread(target=self._run, args=(channel, process), daemon=True).start()
        return True

    def _run(self, channel: paramiko.Channel, process: subprocess.Popen[bytes]) -> None:
        assert process.stdin and process.stdout and process.stderr

        def pump_in() -> None:
            with contextlib.suppress(OSError), process.stdin as stdin:
                while data := channel.recv(32768):
                    stdin.write(data)

        def pump_out(source: object, send: Callable[[bytes], None]) -> None:
            with contextlib.suppress(OSError, EOFError), source:  # type: ignore[attr-defined]
                while data := source.read(32768):  # type: ignore[attr-defined]
                    send(data)

        threads = [
            threading.Thread(target=pump_out, args=(process.stdout, channel.sendall), daemon=True),
            threading.Thread(target=pump_out, args=(process.stderr, channel.sendall_stderr), daemon=True),
        ]
        threading.Thread(target=pump_in, daemon=True).start()
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        with contextlib.suppress(OSError, EOFError):
            channel.send_exit_status(process.wait() & 0xFF)
            channel.close()

    def runner(self, timeouts: ConnectTimeouts = LONG_TIMEOUTS) -> SshRunner:
        options = SshOptions(identity=str(self.user_key), known_hosts=str(self.known), config="none")
        return SshRunner(
            resolve_target(ConfiguredHost("master1", "127.0.0.1", self.port, "core"), options),
            timeouts=timeouts,
        )

    def stop(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.thread.join(2.0)
        for transport in self.transports:
            transport.close()
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def is_connected(runner: SshRunner) -> bool:
    """Whether there is a connection, without sending anything."""
    return any(connection.is_alive for connection in runner._pool._connections)


@contextlib.contextmanager
def stop_on_exit(server: Sshd) -> Iterator[Sshd]:
    try:
        yield server
    finally:
        server.stop()


def run_in_threads(count: int, work: Callable[[int], object]) -> None:
    """Call ``work`` with its number in that many threads at once."""
    threads = [threading.Thread(target=work, args=(n,), daemon=True) for n in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(WAIT_TIMEOUT)
