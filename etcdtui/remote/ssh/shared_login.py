"""The way in for every login that only ``ssh`` can make: etcdtui shares a connection that the user opens."""

import contextlib
import hashlib
import os
import shlex
import shutil
import socket
from pathlib import Path

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.config.user import get_state_directory
from etcdtui.remote.ssh.config import SshTarget

# macOS allows 103 bytes, and ssh first listens under a name that is 17 bytes longer.
_MAX_SOCKET_PATH_BYTES = 86
# ssh leaves an hour after its last use, or when the host has been silent for 45 s.
_MASTER_OPTIONS = ("-fNM", "-oControlPersist=1h", "-oServerAliveInterval=15")


def get_socket_path(target: SshTarget) -> Path:
    """Return where etcdtui expects ssh's socket. Equal addresses behind different proxies are other hosts."""
    route = [(hop.user, hop.address, hop.port, hop.proxy_command) for hop in (*target.jumps, target)]
    return get_state_directory() / f"ssh-{hashlib.sha256(repr(route).encode()).hexdigest()[:12]}"


def suggest_shared_login(target: SshTarget) -> str:
    """Return the step that opens the connection, and clear the way for it. Return "" if it cannot work."""
    path = get_socket_path(target)
    if not shutil.which("ssh") or len(os.fsencode(path)) > _MAX_SOCKET_PATH_BYTES:
        return ""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with socket.socket(socket.AF_UNIX) as sock, contextlib.suppress(FileNotFoundError):
            sock.settimeout(1.0)
            try:
                sock.connect(str(path))
            except ConnectionRefusedError:
                path.unlink()  # a killed ssh has left it, and a new one would not replace it
    except OSError:
        return ""
    argv = ("ssh", *_MASTER_OPTIONS, "-S", str(path).replace("%", "%%"), *target.ssh_arguments)
    return Advice(
        "If ssh can log in, let it open a connection for etcdtui, and try again:",
        ShellCommand(shlex.join(argv)),
    )
