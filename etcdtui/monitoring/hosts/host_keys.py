"""Holds unknown host keys until the user has checked their fingerprints."""

import threading
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from etcdtui.errors import HostKeyUnknown
from etcdtui.model.cluster.view import HostView
from etcdtui.model.sources.readings import Reading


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

    def trust(self, key: HostKeyUnknown) -> None:
        """Append the key to its known_hosts file. Raises ConfigError."""
        from etcdtui.remote.ssh.known_hosts import trust_host_key

        trust_host_key(key, Path(key.file).expanduser())
        with self._lock:
            self._unknown = {
                name: unknown_key
                for name, unknown_key in self._unknown.items()
                if unknown_key.line != key.line
            }


def clear_key_problems(key: HostKeyUnknown, host: HostView) -> HostView:
    """Return the host without the failures that a now trusted key caused. The next login may take seconds."""

    def clear[T](reading: Reading[T]) -> Reading[T]:
        is_about_key = reading.problem is not None and reading.problem.host_key == key.fingerprint
        return replace(reading, problem=None, failing_since=None) if is_about_key else reading

    return replace(host, link=clear(host.link), facts=clear(host.facts))
