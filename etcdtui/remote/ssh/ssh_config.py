"""Read the user's ssh_config for one host through ``ssh -G``, which evaluates Include and Match."""

from __future__ import annotations

import codecs
import functools
import os
import re
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path

from etcdtui.config.text_files import decode_text, read_bytes
from etcdtui.errors import ConfigError
from etcdtui.text import describe_exception, sanitize

DEFAULT_IDENTITY_FILES = ("~/.ssh/id_ed25519", "~/.ssh/id_ecdsa", "~/.ssh/id_rsa")
_MULTI_PATH_KEYS = frozenset({"userknownhostsfile", "globalknownhostsfile"})
_UNMATCHED_HOST = "nobody.invalid"  # matches only the patterns that apply to every host

SshSettings = Mapping[str, tuple[str, ...]]
"""The ssh_config of one host, by lower-case keyword. ``etcdtui-note`` holds messages for the user."""


@functools.lru_cache(maxsize=256)
def read_ssh_settings(
    name: str, file: str | None = None, address: str = "", user: str | None = None, port: int | None = None
) -> SshSettings:
    """Return the settings for ``name`` from ``ssh -G``, or from paramiko's parser if ssh is missing.

    The result is cached for the life of the process. Raises ConfigError if ssh rejects the file.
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
        # ssh has no terminal here. The 5 s allow for a slow "Match exec".
        result = subprocess.run([*argv, name], capture_output=True, stdin=subprocess.DEVNULL, timeout=5.0)
    except FileNotFoundError:
        return _read_with_paramiko(name, file)
    except subprocess.TimeoutExpired:
        settings = dict(_read_with_paramiko(name, file))
        notes = (f"ssh -G {name} gave no answer within 5 s.", *settings["etcdtui-note"])
        return settings | {"etcdtui-note": notes}
    if result.returncode != 0:
        stderr = sanitize(result.stderr.decode("utf-8", "replace").strip(), 400).rstrip(".")
        raise ConfigError(
            f"ssh rejected its configuration for {name}: {stderr}.",
            _format_bom_hint(Path(file) if file else Path.home() / ".ssh" / "config") or "Correct that file.",
        )
    return parse_settings(os.fsdecode(result.stdout))  # paths may be in any encoding


def _format_bom_hint(path: Path) -> str:
    """Return a hint if the file starts with a byte-order mark, and otherwise an empty string."""
    try:
        start = read_bytes(path)[:3]
    except OSError:
        return ""
    if start.startswith((codecs.BOM_UTF8, codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return f"{path} begins with a byte-order mark, which ssh cannot read. Save it as UTF-8 without one."
    return ""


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


def _read_with_paramiko(name: str, file: str | None) -> SshSettings:
    """Return the settings for ``name`` from paramiko's parser, which is the fallback for ``ssh -G``."""
    import paramiko

    from etcdtui.remote.ssh.paramiko_internals import isolate_match_exec

    isolate_match_exec()
    notes = ["The ssh program is missing, so Include and some Match lines in ssh_config are ignored."]
    settings: dict[str, tuple[str, ...]] = {}
    paths = (file,) if file else ("~/.ssh/config", "/etc/ssh/ssh_config")
    for path in paths:
        expanded_path = Path(os.path.expanduser(path))
        if not os.path.exists(expanded_path):
            if file:
                raise ConfigError(f"There is no ssh_config {file}.")
            continue
        try:
            values = paramiko.SSHConfig.from_text(decode_text(read_bytes(expanded_path), "replace")).lookup(
                name
            )
        except (paramiko.ConfigParseError, paramiko.CouldNotCanonicalize, OSError, ValueError) as exc:
            notes.append(f"{path} cannot be read: {describe_exception(exc)}.")
            continue
        for key, value in dict[str, str | list[str]](values).items():
            items = tuple(value) if isinstance(value, list) else _split_values(key, str(value))
            # hostname always has a value; it counts only if it differs from the name.
            if key != "hostname" or str(value) != name:
                settings.setdefault(key, items)
    settings.setdefault("identityfile", DEFAULT_IDENTITY_FILES)
    return settings | {"etcdtui-note": tuple(notes)}
