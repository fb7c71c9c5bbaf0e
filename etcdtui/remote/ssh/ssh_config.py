"""Read the user's ssh_config for one host through ``ssh -G``, which evaluates Include and Match."""

import functools
import os
import re
import subprocess
from collections.abc import Callable, Mapping

from etcdtui.errors import ConfigError
from etcdtui.text import sanitize

DEFAULT_IDENTITY_FILES = ("~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa")
SSH_TIMEOUT = 20.0  # seconds; "Match exec" and CanonicalizeHostname may wait for the network
_MULTI_PATH_KEYS = frozenset({"userknownhostsfile", "globalknownhostsfile"})
_UNMATCHED_HOST = "nobody.invalid"  # matches only the patterns that apply to every host

SshSettings = Mapping[str, tuple[str, ...]]
"""The ssh_config of one host, by lower-case keyword. ``etcdtui-note`` holds messages for the user."""


@functools.lru_cache(maxsize=256)
def read_ssh_settings(
    name: str, file: str | None = None, address: str = "", user: str | None = None, port: int | None = None
) -> SshSettings:
    """Return the settings for ``name`` from ``ssh -G``, or the defaults if ssh is missing.

    The result is cached for the life of the process. Raises ConfigError if ssh rejects the file or hangs.
    """
    argv = ["ssh", "-G"]
    if file:
        argv += ["-F", file]
    # %C depends on the version of ssh, and is printed only as part of this option.
    argv += ["-o", "ControlPath=%C"]
    if address and address != name:
        # ssh would read the % of an IPv6 zone as a token.
        argv += ["-o", f"HostName={address.replace('%', '%%')}"]
    if user:
        argv += ["-l", user]
    if port:
        argv += ["-p", str(port)]
    try:
        result = subprocess.run(
            [*argv, name], capture_output=True, stdin=subprocess.DEVNULL, timeout=SSH_TIMEOUT
        )
    except FileNotFoundError:
        note = f"The ssh program is missing, so {file or 'ssh_config'} is not read."
        return {"identityfile": DEFAULT_IDENTITY_FILES, "etcdtui-note": (note,)}
    except subprocess.TimeoutExpired as exc:
        # The defaults would bypass a jump host, or take an alias for another host.
        raise ConfigError(
            f"ssh -G {name} gave no answer within {SSH_TIMEOUT:g} s.",
            'Check "Match exec" and CanonicalizeHostname in ssh_config, or set ssh.config = "none".',
        ) from exc
    if result.returncode != 0:
        stderr = sanitize(result.stderr.decode("utf-8", "replace").strip(), 400).rstrip(".")
        raise ConfigError(f"ssh rejected its configuration for {name}: {stderr}.", "Correct that file.")
    return parse_settings(os.fsdecode(result.stdout))  # paths may be in any encoding


def parse_settings(text: str) -> SshSettings:
    """Parse the output of ``ssh -G``."""
    settings: dict[str, tuple[str, ...]] = {}
    for line in text.split("\n"):
        key, _, value = line.strip().partition(" ")
        if value:
            keyword = key.lower()
            settings[keyword] = settings.get(keyword, ()) + _split_values(keyword, value)
    return settings


def merge_host_settings(
    settings_reader: Callable[..., SshSettings],
    name: str,
    file: str | None,
    address: str,
    user: str | None,
    port: int | None,
) -> SshSettings:
    """Return the settings for a host's name, using those for its address where the name has only defaults.

    Discovered hosts are known by their node names, while ssh_config often matches addresses. ``host`` is the
    one of the two that ssh must be given.
    """
    by_name = settings_reader(name, file, address, user, port)
    if address == name:
        return by_name
    by_address = settings_reader(address, file, address, user, port)
    defaults = settings_reader(_UNMATCHED_HOST, file, address, user, port)
    own = {
        key: by_name.get(key, ()) for key in {*by_name, *defaults} if by_name.get(key) != defaults.get(key)
    }
    has_own_section = not own.keys() <= {"host", "controlpath"}  # these may merely repeat the name
    return {**by_address, **own, "host": (name if has_own_section else address,)}


def _split_values(key: str, value: str) -> tuple[str, ...]:
    """Split a list of paths. ``ssh -G`` does not quote them, so a path ends where the next one starts."""
    if key not in _MULTI_PATH_KEYS:
        return (value,)
    return tuple(path.strip('"') for path in re.split(r'\s+(?="?[/~%$]|none$)', value))
