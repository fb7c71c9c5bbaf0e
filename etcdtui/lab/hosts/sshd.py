"""The SSH server of each host: OpenSSH if it is installed, otherwise the built-in one."""

import contextlib
import json
import os
import pwd
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Mapping
from pathlib import Path

from etcdtui.child_processes import processes
from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import ConfigError
from etcdtui.lab import paths
from etcdtui.lab.hosts.certificates import generate_ssh_key, write_private_file
from etcdtui.lab.paths import LabLayout, LabNode
from etcdtui.lab.timing import SETUP_TIMEOUT

SSH_KINDS = ("auto", "openssh", "builtin")
NO_SSH = "none"
"""A host without SSH."""


def find_openssh() -> str | None:
    """Return the absolute path of sshd, or None. sshd refuses to start from a relative path."""
    for search_path in (None, "/usr/sbin:/usr/local/sbin:/usr/lib/ssh:/opt/homebrew/sbin"):
        sshd_path = shutil.which("sshd", path=search_path)
        if sshd_path:
            return os.path.abspath(sshd_path)
    return None


class LabSshServer:
    """The SSH server of one host. It can be stopped, started, frozen and thawed."""

    def __init__(
        self, layout: LabLayout, node: LabNode, kind: str, environment: Mapping[str, str], reaper: Reaper
    ) -> None:
        self.node = node
        self.kind = kind
        self._layout = layout
        self._environment = dict(environment)
        self._reaper = reaper
        self._process: subprocess.Popen[bytes] | None = None
        self._frozen_pids: list[int] = []
        self._lock = threading.Lock()
        self._host_key = node.local_path("/etc/ssh/ssh_host_ed25519_key")
        self._log = node.local_path("/var/log/sshd.log")
        self._write_keys()

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def is_frozen(self) -> bool:
        return bool(self._frozen_pids)

    def start(self) -> None:
        """Start the server and wait until it is listening. Raises ConfigError."""
        with self._lock:
            if self.is_running or self.kind == NO_SSH:
                return
            # sshd needs only PATH. It overwrites its environment, so a marker variable would be lost.
            self._process = processes.start_process(
                self._prepare_command(), env=processes.make_python_environment(), log=self._log, cwd=Path("/")
            )
            self._reaper.register_process_tree(self._process.pid)
            self._wait_for_banner(self._process)

    def stop(self) -> None:
        """Stop the server and all its sessions."""
        with self._lock:
            process, self._process = self._process, None
            self._frozen_pids = []
            if process is None:
                return
            pids = processes.list_process_tree([process.pid])
            processes.signal_all(pids, signal.SIGKILL)
            process.wait()
            self._reaper.unregister_process(process.pid)

    def freeze(self) -> None:
        """Freeze the server, its sessions and their processes, as on a hung host."""
        with self._lock:
            if self._process is None or self._process.poll() is not None:
                return
            # Twice, because a session may start between the listing and the signal.
            for _ in range(2):
                pids = processes.list_process_tree([self._process.pid])
                processes.signal_all(pids, signal.SIGSTOP)
                self._frozen_pids = pids

    def thaw(self) -> None:
        """Resume all frozen processes."""
        with self._lock:
            processes.signal_all(reversed(self._frozen_pids), signal.SIGCONT)
            self._frozen_pids = []

    def _write_keys(self) -> None:
        """Create the host key, and authorize the operator's key for logins."""
        private, public = generate_ssh_key(f"root@{self.node.name}")
        write_private_file(self._host_key, private)
        write_private_file(self._host_key.with_suffix(".pub"), f"{public}\n".encode(), 0o644)
        public_without_comment, _, _ = public.rpartition(" ")
        self.host_key_line = f"[{paths.LOOPBACK}]:{self.node.ssh_port} {public_without_comment}"
        self._authorized_keys_path = self.node.local_path(f"{paths.HOME_DIR}/.ssh/authorized_keys")
        key = self._layout.operator_key.with_suffix(".pub").read_text(encoding="utf-8")
        write_private_file(self._authorized_keys_path, key.encode())

    def _prepare_command(self) -> list[str]:
        """Write the server's configuration, and return the command that starts it."""
        if self.kind == "openssh":
            config = self.node.local_path("/etc/ssh/sshd_config")
            sshd = find_openssh()
            assert sshd is not None
            # Since 9.8 sshd blocks addresses that disconnect often; here all clients share one.
            write_private_file(config, f"{self._format_sshd_config()}PerSourcePenalties no\n".encode())
            if "PerSourcePenalties" in _get_config_errors(sshd, config):  # an older sshd rejects the option
                write_private_file(config, self._format_sshd_config().encode())
            _create_privsep_directory(sshd, config)
            return [sshd, "-D", "-e", "-f", str(config)]
        config = self.node.local_path("/etc/ssh/server.json")
        settings = {
            "port": self.node.ssh_port,
            "user": self._layout.user,
            "host_key": str(self._host_key),
            "authorized_keys": str(self._authorized_keys_path),
            "environment": self._environment,
            "home": str(self.node.local_path(paths.HOME_DIR)),
        }
        write_private_file(config, json.dumps(settings, indent=2).encode())
        return processes.make_module_command("etcdtui.lab.hosts.ssh_server", str(config))

    def _format_sshd_config(self) -> str:
        variables = " ".join(f'"{name}={value}"' for name, value in self._environment.items())
        return "".join(
            f"{line}\n"
            for line in (
                f"ListenAddress {paths.LOOPBACK}",
                f"Port {self.node.ssh_port}",
                f"HostKey {self._host_key}",
                f"AuthorizedKeysFile {self._authorized_keys_path}",
                "PidFile none",
                "UsePAM no",
                "StrictModes no",
                "PubkeyAuthentication yes",
                "PasswordAuthentication no",
                "KbdInteractiveAuthentication no",
                "PermitRootLogin prohibit-password",
                "PrintMotd no",
                "PrintLastLog no",
                "UseDNS no",
                "MaxStartups 100",
                # Control plane hosts do not offer this key exchange, which costs the client 0.1 s.
                "KexAlgorithms -sntrup*",
                f"ForceCommand {self.node.local_path('/usr/libexec/lab-session')}",
                f"SetEnv {variables}",
            )
        )

    def _wait_for_banner(self, process: subprocess.Popen[bytes]) -> None:
        """Wait until the server sends its SSH banner. Raises ConfigError if it exits or takes too long."""
        deadline = time.monotonic() + SETUP_TIMEOUT
        while time.monotonic() < deadline and process.poll() is None:
            with (
                contextlib.suppress(OSError),
                socket.create_connection((paths.LOOPBACK, self.node.ssh_port), 2) as probe,
            ):
                if probe.recv(4) == b"SSH-":
                    return
            time.sleep(0.03)
        log_lines = self._log.read_text(encoding="utf-8", errors="replace").strip().splitlines()
        reason = log_lines[-1] if log_lines else "its log is empty"
        raise ConfigError(f"The SSH server on {self.node.name} did not start: {reason}", "Try --ssh builtin.")


def can_log_in(layout: LabLayout, node: LabNode) -> bool:
    """Return whether the operator's key can log in. OpenSSH refuses locked accounts."""
    options = ("BatchMode=yes", "IdentitiesOnly=yes", "IdentityAgent=none", "ConnectTimeout=10")
    argv = ["ssh", "-F", "none", "-p", str(node.ssh_port), "-i", str(layout.operator_key)]
    for option in (*options, f"UserKnownHostsFile={layout.known_hosts}"):
        argv += ["-o", option]
    try:
        result = subprocess.run(
            [*argv, f"{layout.user}@{paths.LOOPBACK}", "hostname"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=20,
            check=False,
        )
    except OSError, subprocess.TimeoutExpired:
        return False
    return result.stdout.decode(errors="replace").strip() == node.name


def get_current_user() -> str:
    """Return the name of the current user, who is the only one that the server can log in."""
    return pwd.getpwuid(os.getuid()).pw_name


def _get_config_errors(sshd: str, config: Path) -> str:
    result = subprocess.run([sshd, "-t", "-f", config], capture_output=True, text=True, check=False)
    return result.stderr


def _create_privsep_directory(sshd: str, config: Path) -> None:
    # If root starts sshd outside its service, the empty privilege separation directory is missing.
    missing = re.search(r"Missing privilege separation directory: (\S+)", _get_config_errors(sshd, config))
    if missing and os.geteuid() == 0:
        Path(missing.group(1)).mkdir(mode=0o755, parents=True, exist_ok=True)
