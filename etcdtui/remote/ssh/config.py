"""Combine etcdtui's configuration and the user's ssh_config into the SSH settings of a host."""

from __future__ import annotations

import functools
import os
import re
import shlex
import socket
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.config.clusters import Host, SshOptions
from etcdtui.config.user import state_directory, user_name
from etcdtui.errors import ConfigError
from etcdtui.remote.ssh.ssh_config import DEFAULT_KEYS, Settings, read_settings, settings_of

DEFAULT_KNOWN_HOSTS = ("~/.ssh/known_hosts", "~/.ssh/known_hosts2")
GLOBAL_KNOWN_HOSTS = ("/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2")

_NO_FILE = ("none", "/dev/null")
_NOT_FOLLOWED = {
    "ProxyUseFdpass": ("no",),
    "BindInterface": (),
    "PKCS11Provider": ("none",),
    "HostbasedAuthentication": ("no",),
    "VerifyHostKeyDNS": ("no", "false", "ask"),
}
"""Unsupported options that a login may depend on, with the values that have no effect."""


@dataclass(frozen=True, slots=True)
class SshTarget:
    """Everything needed to log in to one host. Paths are expanded, but the files may be missing.

    ``agent`` is the socket of the ssh-agent, or "" for none. ``jumps`` lists the jump hosts in order.
    ``certificates`` are the ones named in ssh_config; others are found next to their keys.
    ``known_hosts_command`` prints additional known_hosts lines. ``notes`` are messages about ignored
    ssh_config options.
    """

    name: str
    address: str
    port: int = 22
    user: str = "root"
    identities: tuple[str, ...] = ()
    identities_only: bool = False
    certificates: tuple[str, ...] = ()
    agent: str = ""
    known_hosts: tuple[str, ...] = ()
    known_hosts_command: tuple[str, ...] = ()
    revoked_host_keys: str = ""
    host_key_alias: str = ""
    address_family: str = "any"
    bind_address: str = ""
    jumps: tuple[SshTarget, ...] = ()
    proxy_command: str = ""
    notes: tuple[str, ...] = ()


def resolve(host: Host, options: SshOptions, *, ssh_g: Callable[..., Settings] | None = None) -> SshTarget:
    """Return the target for ``host`` from etcdtui's configuration, then ssh_config, then OpenSSH's defaults.

    ``settings_reader(name, file, address, user, port)`` returns the settings from ssh_config. By default it
    runs ``ssh -G`` and caches the result. If ``options.config`` is "none", no ssh_config is read at all.
    Raises ConfigError.
    """
    return _resolve(host, options, ssh_g or read_settings, ())


def _resolve(
    host: Host, options: SshOptions, ssh_g: Callable[..., Settings], seen: tuple[str, ...]
) -> SshTarget:
    for text in (host.name, host.address):
        if not text or text.startswith("-"):
            raise ConfigError(f"{text!r} is not a valid host name.")
    user, port = host.user or options.user, host.port or options.port
    given: Settings = {}
    if options.config != "none":
        given = settings_of(ssh_g, host.name, options.config, host.address, user, port)

    def first(key: str, default: str = "") -> str:
        values = given.get(key, ())
        return values[0] if values else default

    target = SshTarget(
        name=host.name,
        # Without a separate address, the name may be an alias in ssh_config.
        address=first("hostname", host.address) if host.address == host.name else host.address,
        port=port or _number(first("port", "22"), host.name),
        user=user or first("user") or user_name(),
        identities_only=first("identitiesonly") == "yes" or (bool(options.identity) and not given),
        agent=_agent(first("identityagent")),
        host_key_alias=first("hostkeyalias"),
        address_family=first("addressfamily", "any"),
        bind_address=first("bindaddress"),
        notes=(*given.get("etcdtui-note", ()), *_not_followed(given)),
    )
    jump = first("proxyjump", "none")
    tokens = _tokens(target, host.name, "" if jump == "none" else jump, first("controlpath"))
    expand = functools.partial(_expand, tokens=tokens)
    keys = list(given.get("identityfile", () if given or options.identity else DEFAULT_KEYS))
    if options.identity:
        keys.insert(0, options.identity)
    if options.known_hosts:
        files: tuple[str, ...] = (options.known_hosts,)
    else:
        files = _remembering(given.get("userknownhostsfile", DEFAULT_KNOWN_HOSTS))
        files += given.get("globalknownhostsfile", GLOBAL_KNOWN_HOSTS)
    command = first("proxycommand")
    revoked = first("revokedhostkeys", "none")
    return replace(
        target,
        agent=expand(target.agent),
        identities=tuple(dict.fromkeys(expand(k) for k in keys if k != "none")),
        known_hosts=tuple(dict.fromkeys(expand(f) for f in files if f not in _NO_FILE)),
        certificates=tuple(expand(c) for c in given.get("certificatefile", ()) if c != "none"),
        known_hosts_command=_command(first("knownhostscommand", "none"), tokens, host.name),
        revoked_host_keys="" if revoked == "none" else expand(revoked),
        # ssh runs it as a command, so its tokens refer to this host, not to the jump host.
        jumps=_jumps(_filled(jump, tokens), options, ssh_g, (*seen, host.name)) if jump != "none" else (),
        proxy_command=expand(command) if command not in ("", "none") and jump == "none" else "",
    )


def _jumps(
    text: str, options: SshOptions, ssh_g: Callable[..., Settings], seen: tuple[str, ...]
) -> tuple[SshTarget, ...]:
    if len(seen) > 8:
        raise ConfigError(f"The ProxyJump of {seen[0]} forms a loop: {' -> '.join(seen)}.")
    # Settings for the cluster's hosts (user, port, key) do not apply to a jump host.
    others = SshOptions(known_hosts=None, config=options.config)
    hops: list[SshTarget] = []
    for index, word in enumerate(text.split(",")):
        word = word.strip().removeprefix("ssh://")
        user, _, place = word.rpartition("@")
        match = re.fullmatch(r"\[(.+)\](?::(\d+))?|([^:]+)(?::(\d+))?|(.*:.*:.*)", place)
        if not match:
            raise ConfigError(f"ProxyJump {text!r} of {seen[-1]} in ssh_config cannot be read.")
        name = match[1] or match[3] or match[5]
        number = match[2] or match[4]
        hop = _resolve(Host(name, name, int(number) if number else None, user or None), others, ssh_g, seen)
        if options.known_hosts:
            hop = replace(hop, known_hosts=(options.known_hosts, *hop.known_hosts))
        # Only the first hop uses its own jump hosts. The others are reached through the previous hop.
        if index == 0:
            hops += hop.jumps
        hops.append(replace(hop, jumps=()))
    return tuple(hops)


def _remembering(files: tuple[str, ...]) -> tuple[str, ...]:
    """Return the user's known_hosts files, or etcdtui's own if ssh is configured to keep none."""
    return files if any(f not in _NO_FILE for f in files) else (str(state_directory() / "known_hosts"),)


def _agent(setting: str) -> str:
    if setting == "none":
        return ""
    if setting in ("", "SSH_AUTH_SOCK"):
        return os.environ.get("SSH_AUTH_SOCK", "")
    return os.environ.get(setting[1:], "") if re.fullmatch(r"\$\w+", setting) else setting


def _not_followed(given: Settings) -> list[str]:
    return [
        f"{option} in ssh_config is ignored."
        for option, usual in _NOT_FOLLOWED.items()
        if any(value not in usual for value in given.get(option.lower(), ())[:1])
    ]


def _command(text: str, tokens: Mapping[str, str], name: str) -> tuple[str, ...]:
    """Split KnownHostsCommand, which runs without a shell. Tokens for the host key are filled in later."""
    if text == "none":
        return ()
    try:
        return tuple(_filled(word, tokens) for word in shlex.split(text))
    except ValueError as exc:
        raise ConfigError(f"KnownHostsCommand of {name} in ssh_config cannot be read: {exc}.") from exc


def _expand(text: str, *, tokens: Mapping[str, str]) -> str:
    """Expand ``~``, ``${VAR}`` and tokens."""
    text = re.sub(r"\$\{(\w+)\}", lambda m: os.environ.get(m[1], m[0]), _filled(text, tokens))
    return os.path.expanduser(text)


def _filled(text: str, tokens: Mapping[str, str]) -> str:
    return re.sub(r"%(.)", lambda m: tokens.get(m[1], m[0]), text)


def _tokens(target: SshTarget, name: str, jump: str, digest: str) -> Mapping[str, str]:
    """Return the tokens that are known before connecting. ``connection_hash`` is %C as ssh computes it."""
    return {
        "%": "%",
        "h": target.address,
        "n": name,
        "p": str(target.port),
        "r": target.user,
        "u": user_name(),
        "d": str(Path.home()),
        "k": target.host_key_alias or name,
        "i": str(os.getuid()),
        "l": socket.gethostname(),
        "L": socket.gethostname().partition(".")[0],
        "j": jump,
        "C": digest,
    }


def _number(text: str, name: str) -> int:
    if not text.isdecimal() or not 0 < int(text) < 65536:
        raise ConfigError(f"ssh_config gives {name} the invalid port {text!r}.")
    return int(text)
