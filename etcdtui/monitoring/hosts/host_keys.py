"""Holds unknown host keys until the user has checked their fingerprints."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from pathlib import Path

from etcdtui.config.clusters import Host, SshOptions
from etcdtui.errors import HostKeyUnknown


class HostKeys:
    """The unknown SSH host key of each host. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._unknown: dict[str, HostKeyUnknown] = {}  # by host name

    def unknown(self) -> Sequence[HostKeyUnknown]:
        with self._lock:
            return tuple(self._unknown.values())

    def heard(self, host: str, key: HostKeyUnknown | None) -> None:
        """Record the unknown key of ``host``. Pass None to remove it once the key is known or the host is
        gone.
        """
        with self._lock:
            if key is None:
                self._unknown.pop(host, None)
            else:
                self._unknown[host] = key

    def trust(self, key: HostKeyUnknown, host_of: Callable[[str], Host | None], options: SshOptions) -> None:
        """Append the key to the first known_hosts file that ssh_config or our configuration sets for its
        host.

        Raises ConfigError.
        """
        from etcdtui.remote.ssh.config import resolve
        from etcdtui.remote.ssh.known_hosts import trust

        with self._lock:
            named = [name for name, k in self._unknown.items() if k.line == key.line]
        host = host_of(named[0]) if named else None
        files = resolve(host, options).known_hosts if host else ()
        trust(key, Path(files[0] if files else "~/.ssh/known_hosts").expanduser())
        with self._lock:
            self._unknown = {name: k for name, k in self._unknown.items() if k.line != key.line}
