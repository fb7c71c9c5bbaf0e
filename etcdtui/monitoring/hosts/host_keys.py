"""Holds unknown host keys until the user has checked their fingerprints."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from pathlib import Path

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import HostKeyUnknown


class UnknownHostKeys:
    """The unknown SSH host key of each host. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._unknown: dict[str, HostKeyUnknown] = {}  # by host name

    def list_keys(self) -> Sequence[HostKeyUnknown]:
        with self._lock:
            return tuple(self._unknown.values())

    def record_key(self, host: str, key: HostKeyUnknown | None) -> None:
        """Record the unknown key of ``host``. Pass None to remove it once the key is known or the host is
        gone.
        """
        with self._lock:
            if key is None:
                self._unknown.pop(host, None)
            else:
                self._unknown[host] = key

    def trust(
        self, key: HostKeyUnknown, find_host: Callable[[str], ConfiguredHost | None], options: SshOptions
    ) -> None:
        """Append the key to the first known_hosts file that ssh_config or our configuration sets for its
        host.

        Raises ConfigError.
        """
        from etcdtui.remote.ssh.config import resolve_target
        from etcdtui.remote.ssh.known_hosts import trust_host_key

        with self._lock:
            host_names = [name for name, unknown_key in self._unknown.items() if unknown_key.line == key.line]
        host = find_host(host_names[0]) if host_names else None
        files = resolve_target(host, options).known_hosts if host else ()
        trust_host_key(key, Path(files[0] if files else "~/.ssh/known_hosts").expanduser())
        with self._lock:
            self._unknown = {
                name: unknown_key
                for name, unknown_key in self._unknown.items()
                if unknown_key.line != key.line
            }
