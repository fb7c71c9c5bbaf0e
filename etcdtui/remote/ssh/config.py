"""Combine etcdtui's configuration and the user's ssh_config into the SSH settings of a host."""

import functools
import os
import re
import shlex
import socket
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.config.user import get_state_directory, get_user_name
from etcdtui.errors import ConfigError
from etcdtui.remote.ssh.keywords import list_ignored_keywords
from etcdtui.remote.ssh.ssh_config import (
    DEFAULT_IDENTITY_FILES,
    SshSettings,
    merge_host_settings,
    read_ssh_settings,
)

DEFAULT_KNOWN_HOSTS = ("~/.ssh/known_hosts", "~/.ssh/known_hosts2")
GLOBAL_KNOWN_HOSTS = ("/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2")

_MAX_JUMP_DEPTH = 8  # jump hosts that are nested deeper are assumed to form a loop
# [HOST]:PORT, HOST:PORT (the port is optional in both), or an IPv6 address without brackets.
_JUMP_HOST_PATTERN = re.compile(r"\[(.+)\](?::(\d+))?|([^:]+)(?::(\d+))?|(.*:.*:.*)")
_NO_FILE_VALUES = ("none", "/dev/null")
_SECONDS_BY_UNIT = {"": 1, "s": 1, "m": 60, "h": 3600}


@dataclass(frozen=True, slots=True)
class SshTarget:
    """Everything needed to log in to one host. Paths are expanded, but the files may be missing.

    ``agent`` is the socket of the ssh-agent, or "" for none. ``jumps`` lists the jump hosts in order.
    ``certificates`` are the ones named in ssh_config; others are found next to their keys.
    ``known_hosts_command`` prints additional known_hosts lines. ``notes`` are messages about parts of
    ssh_config that could not be read. ``ssh_arguments`` make ``ssh`` log in to the same account.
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
    ignored_keywords: tuple[str, ...] = ()
    connect_timeout: float = 0.0  # seconds, or 0 if it is not set
    compression: bool | None = None  # None if it is not set
    pinned_key: str = ""  # the fingerprint to accept if no key of the host is known
    ssh_arguments: tuple[str, ...] = ()


def resolve_target(
    host: ConfiguredHost, options: SshOptions, *, settings_reader: Callable[..., SshSettings] | None = None
) -> SshTarget:
    """Return the target for ``host`` from etcdtui's configuration, then ssh_config, then OpenSSH's defaults.

    ``settings_reader(name, file, address, user, port)`` returns the settings from ssh_config. By default it
    runs ``ssh -G`` and caches the result. If ``options.config`` is "none", no ssh_config is read at all.
    Raises ConfigError.
    """
    return _resolve_hop(host, options, settings_reader or read_ssh_settings, ())


def _resolve_hop(
    host: ConfiguredHost,
    options: SshOptions,
    settings_reader: Callable[..., SshSettings],
    visited: tuple[str, ...],
) -> SshTarget:
    """Return the target for a host or a jump host. ``visited`` lists the hosts reached through it."""
    for text in (host.name, host.address):
        if not text or text.startswith("-"):
            raise ConfigError(f"{text!r} is not a valid host name.")
    user = host.user or options.user
    port = host.port or options.port
    settings: SshSettings = {}
    if options.config != "none":
        settings = merge_host_settings(settings_reader, host.name, options.config, host.address, user, port)

    def get_option(key: str, default: str = "") -> str:
        values = settings.get(key, ())
        return values[0] if values else default

    target = SshTarget(
        name=host.name,
        # Without a separate address, the name may be an alias in ssh_config.
        address=get_option("hostname", host.address) if host.address == host.name else host.address,
        port=port or _parse_port(get_option("port", "22"), host.name),
        user=user or get_option("user") or get_user_name(),
        identities_only=get_option("identitiesonly") == "yes" or (bool(options.identity) and not settings),
        agent=_resolve_agent_socket(get_option("identityagent")),
        host_key_alias=get_option("hostkeyalias"),
        address_family=get_option("addressfamily", "any"),
        bind_address=get_option("bindaddress"),
        notes=settings.get("etcdtui-note", ()),
        ignored_keywords=list_ignored_keywords(settings),
        connect_timeout=_parse_seconds(get_option("connecttimeout")),
        compression={"yes": True, "no": False}.get(get_option("compression")),
    )
    proxy_jump = get_option("proxyjump", "none")
    has_proxy_jump = proxy_jump != "none"
    tokens = _make_tokens(target, host.name, proxy_jump if has_proxy_jump else "", get_option("controlpath"))
    expand = functools.partial(_expand_path, tokens=tokens)
    default_keys = () if settings or options.identity else DEFAULT_IDENTITY_FILES
    keys = list(settings.get("identityfile", default_keys))
    if options.identity:
        keys.insert(0, options.identity)
    if options.known_hosts:
        files: tuple[str, ...] = (options.known_hosts,)
    else:
        files = _choose_user_known_hosts(settings.get("userknownhostsfile", DEFAULT_KNOWN_HOSTS))
        files += settings.get("globalknownhostsfile", GLOBAL_KNOWN_HOSTS)
    revoked = get_option("revokedhostkeys", "none")
    target = replace(
        target,
        ssh_arguments=_list_ssh_arguments(target, host, options, get_option("host", host.address)),
        agent=expand(target.agent),
        identities=tuple(dict.fromkeys(expand(key) for key in keys if key != "none")),
        known_hosts=tuple(dict.fromkeys(expand(file) for file in files if file not in _NO_FILE_VALUES)),
        certificates=tuple(expand(path) for path in settings.get("certificatefile", ()) if path != "none"),
        known_hosts_command=_parse_known_hosts_command(
            get_option("knownhostscommand", "none"), tokens, host.name
        ),
        revoked_host_keys="" if revoked == "none" else expand(revoked),
    )
    if has_proxy_jump:
        # ssh runs ProxyJump as a command, so its tokens refer to this host, not to the jump host.
        jump_list = _substitute_tokens(proxy_jump, tokens)
        jumps = _resolve_jump_hosts(jump_list, options, settings_reader, (*visited, host.name))
        # In ssh, the host's ConnectTimeout also covers the way through its jump hosts.
        jumps = tuple(
            replace(hop, connect_timeout=hop.connect_timeout or target.connect_timeout) for hop in jumps
        )
        return replace(target, jumps=jumps)
    proxy_command = get_option("proxycommand")
    if proxy_command not in ("", "none"):
        return replace(target, proxy_command=expand(proxy_command))
    return target


def _list_ssh_arguments(
    target: SshTarget, host: ConfiguredHost, options: SshOptions, matched_name: str
) -> tuple[str, ...]:
    """Return what ssh does not find in ssh_config. ``matched_name`` selects the host's section there."""
    arguments: list[str] = []
    if options.config:
        arguments += ["-F", os.devnull if options.config == "none" else options.config]
    if options.identity:
        arguments += ["-i", options.identity]
    if options.known_hosts:
        arguments.append(f'-oUserKnownHostsFile="{options.known_hosts}"')
    if "StrictHostKeyChecking" in target.ignored_keywords:
        arguments.append("-oStrictHostKeyChecking=ask")  # as strict as etcdtui's own logins
    if host.port or options.port or target.port != 22:
        arguments += ["-p", str(target.port)]
    if host.address not in (host.name, matched_name):
        arguments.append(f"-oHostName={host.address.replace('%', '%%')}")
    destination = host.name if host.address == host.name else matched_name
    return (*arguments, f"{target.user}@{destination}")


def _resolve_jump_hosts(
    proxy_jump: str,
    options: SshOptions,
    settings_reader: Callable[..., SshSettings],
    visited: tuple[str, ...],
) -> tuple[SshTarget, ...]:
    """Return the hops of a ProxyJump value, in the order in which they are connected."""
    if len(visited) > _MAX_JUMP_DEPTH:
        raise ConfigError(f"The ProxyJump of {visited[0]} forms a loop: {' -> '.join(visited)}.")
    # Settings for the cluster's hosts (user, port, key) do not apply to a jump host.
    jump_options = SshOptions(known_hosts=None, config=options.config)
    hops: list[SshTarget] = []
    for index, spec in enumerate(proxy_jump.split(",")):
        spec = spec.strip().removeprefix("ssh://")
        user, _, host_and_port = spec.rpartition("@")
        match = _JUMP_HOST_PATTERN.fullmatch(host_and_port)
        if not match:
            raise ConfigError(f"ProxyJump {proxy_jump!r} of {visited[-1]} in ssh_config cannot be read.")
        bracketed_name, bracketed_port, plain_name, plain_port, ipv6_address = match.groups()
        name = bracketed_name or plain_name or ipv6_address
        port = bracketed_port or plain_port
        hop = _resolve_hop(
            ConfiguredHost(name, name, int(port) if port else None, user or None),
            jump_options,
            settings_reader,
            visited,
        )
        if options.known_hosts:
            hop = replace(hop, known_hosts=(options.known_hosts, *hop.known_hosts))
        # Only the first hop uses its own jump hosts. The others are reached through the previous hop.
        if index == 0:
            hops += hop.jumps
        hops.append(replace(hop, jumps=()))
    return tuple(hops)


def _choose_user_known_hosts(files: tuple[str, ...]) -> tuple[str, ...]:
    """Return the user's known_hosts files, or etcdtui's own if ssh is configured to keep none."""
    if any(file not in _NO_FILE_VALUES for file in files):
        return files
    return (str(get_state_directory() / "known_hosts"),)


def _resolve_agent_socket(setting: str) -> str:
    """Return the socket that a value of IdentityAgent refers to, or "" for no agent."""
    if setting == "none":
        return ""
    if setting in ("", "SSH_AUTH_SOCK"):
        return os.environ.get("SSH_AUTH_SOCK", "")
    if re.fullmatch(r"\$\w+", setting):
        return os.environ.get(setting.removeprefix("$"), "")
    return setting


def _parse_known_hosts_command(text: str, tokens: Mapping[str, str], name: str) -> tuple[str, ...]:
    """Split KnownHostsCommand, which runs without a shell. Tokens for the host key are filled in later."""
    if text == "none":
        return ()
    try:
        return tuple(_substitute_tokens(arg, tokens) for arg in shlex.split(text))
    except ValueError as exc:
        raise ConfigError(f"KnownHostsCommand of {name} in ssh_config cannot be read: {exc}.") from exc


def _expand_path(text: str, *, tokens: Mapping[str, str]) -> str:
    """Expand ``~``, ``${VAR}`` and tokens."""
    text = _substitute_tokens(text, tokens)
    text = re.sub(r"\$\{(\w+)\}", lambda match: os.environ.get(match[1], match[0]), text)
    return os.path.expanduser(text)


def _substitute_tokens(text: str, tokens: Mapping[str, str]) -> str:
    return re.sub(r"%(.)", lambda match: tokens.get(match[1], match[0]), text)


def _make_tokens(target: SshTarget, name: str, jump: str, connection_hash: str) -> Mapping[str, str]:
    """Return the tokens that are known before connecting. ``connection_hash`` is %C as ssh computes it."""
    return {
        "%": "%",
        "h": target.address,
        "n": name,
        "p": str(target.port),
        "r": target.user,
        "u": get_user_name(),
        "d": str(Path.home()),
        "k": target.host_key_alias or name,
        "i": str(os.getuid()),
        "l": socket.gethostname(),
        "L": socket.gethostname().partition(".")[0],
        "j": jump,
        "C": connection_hash,
    }


def _parse_port(text: str, name: str) -> int:
    if not text.isdecimal() or not 0 < int(text) < 65536:
        raise ConfigError(f"ssh_config gives {name} the invalid port {text!r}.")
    return int(text)


def _parse_seconds(text: str) -> float:
    """Parse a time such as "90" or "1m30s". "none" gives 0."""
    return sum(
        int(count) * _SECONDS_BY_UNIT[unit] for count, unit in re.findall(r"(\d+)([smh]?)", text.lower())
    )
