"""Parses clusters.toml. An unknown key raises an error that names the file, the key and the closest match."""

from __future__ import annotations

import os
import tomllib
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any

from etcdtui.config.cluster_names import (
    SHARED_NAME,
    UNIDENTIFIED,
    name_cluster,
    qualify_name,
)
from etcdtui.config.kube_contexts import find_released_name, find_server, list_files, list_former_names
from etcdtui.config.stores import backups_of, stores_of
from etcdtui.config.table import Table, nearest, no_nul, port_of
from etcdtui.config.text_files import read_text, strange_sign
from etcdtui.config.user import backups_directory
from etcdtui.errors import ConfigError
from etcdtui.openshift.paths import PATH_FIELDS, Layout
from etcdtui.stores.factory import BackupsConfig, StoreConfig
from etcdtui.text import reason

SSH_PORT = 22
REACHES = ("ssh", "api")
COLOURS = ("red", "orange", "yellow", "green", "blue", "purple", "grey")
_DERIVED_FIELDS = frozenset(
    {"name", "discover", "former_names", "api_cluster", "released_name", "flags_name", "other_directories"}
)


@dataclass(frozen=True, slots=True)
class Host:
    """A configured control plane host. ``address`` is the target of SSH connections."""

    name: str
    address: str
    port: int | None = None
    user: str | None = None
    layout: Layout = field(default_factory=Layout)


@dataclass(frozen=True, slots=True)
class SshOptions:
    """Login settings that override ssh_config. ``config`` "none" ignores ssh_config completely."""

    user: str | None = None
    port: int | None = None
    identity: str | None = None
    known_hosts: str | None = None
    config: str | None = None


@dataclass(frozen=True, slots=True)
class ClusterConfig:
    """The configuration of one cluster.

    ``discover`` adds the hosts that are found through the API and the member list. ``reach`` forces the
    transport to the hosts, "ssh" or "api". If it is empty, SSH is used where it works and the API otherwise.
    ``backups.directory`` has a default.

    ``former_names`` are names under which this cluster's records may be mixed with those of other clusters.
    ``api_cluster`` is the cluster that the API login reaches, if known. Hosts that were saved for a different
    one are not loaded.

    The remaining fields are only set for a cluster that is selected by flags. ``released_name`` is the name
    that earlier versions derived from these flags. If the cluster also has an entry in clusters.toml,
    ``flags_name`` is the name that the flags alone would give it. ``other_directories`` hold the local
    backups that were taken when the cluster was selected in another way.
    """

    name: str
    hosts: tuple[Host, ...] = ()
    discover: bool = False
    ssh: SshOptions = field(default_factory=SshOptions)
    layout: Layout = field(default_factory=Layout)
    kubeconfig: str | None = None
    context: str | None = None
    reach: str = ""
    colour: str = ""
    read_only: bool = False
    backups: BackupsConfig = field(default_factory=BackupsConfig)
    stores: tuple[StoreConfig, ...] = ()
    former_names: tuple[str, ...] = ()
    api_cluster: str = ""
    released_name: str = ""
    flags_name: str = ""
    other_directories: tuple[Path, ...] = ()

    def __post_init__(self) -> None:
        if not self.backups.directory.parts:
            filled = replace(self.backups, directory=backups_directory(self.name))
            object.__setattr__(self, "backups", filled)

    @property
    def inventory_name(self) -> str:
        """The name under which the hosts are saved.

        It differs for flags and for an entry in clusters.toml, because the entry's hosts need its SSH
        options.
        """
        return self.flags_name or self.name

    @property
    def former_directories(self) -> tuple[Path, ...]:
        """Local directories where this cluster's backups may be mixed with others. They are never pruned."""
        directories = [*map(backups_directory, (self.name, *self.former_names)), *self.other_directories]
        if self.api_cluster not in ("", UNIDENTIFIED):
            directories.append(_name_separate_directory(self.api_cluster))
        return tuple(path for path in dict.fromkeys(directories) if path != self.backups.directory)


def _name_separate_directory(name: str) -> Path:
    return backups_directory(qualify_name(name, name))


@dataclass(frozen=True, slots=True)
class Config:
    """All configured clusters, in the order of the file."""

    clusters: tuple[ClusterConfig, ...]
    path: Path | None = None

    def cluster(self, name: str | None) -> ClusterConfig:
        """Return the cluster called ``name``, or the first one for None. Raises ConfigError."""
        if name is None:
            return self.clusters[0]
        for cluster in self.clusters:
            if cluster.name == name:
                return cluster
        names = [c.name for c in self.clusters]
        raise ConfigError(f"There is no cluster {name!r}{_in(self.path)}.", nearest(name, names))


def from_kubeconfig(kubeconfig: str | None, context: str | None, **changes: Any) -> Config:
    """Return a configuration that finds the control plane nodes through the API and logs in as core.

    The cluster is named after its API server, because the context of every OpenShift cluster is called admin.
    """
    chosen, server = find_server(kubeconfig, context)
    released_name = find_released_name(kubeconfig, context)
    backups = BackupsConfig()
    if server.host:
        name = name_cluster(server)
        if released_name != name and released_name in (context, SHARED_NAME):
            # With these flags, --keep never applied to the directory of that name, which holds backups that
            # were taken with other flags. Use a separate directory so that it still does not.
            backups = BackupsConfig(_name_separate_directory(name))
        # Pin the context, or `oc config use-context` would switch clusters under this name.
        context = chosen
    else:
        name = qualify_name(chosen or SHARED_NAME, chosen, *map(os.path.realpath, list_files(kubeconfig)))
    cluster = ClusterConfig(
        name,
        discover=True,
        ssh=SshOptions(user="core"),
        kubeconfig=kubeconfig or "",
        context=context,
        former_names=tuple(former for former in list_former_names(server, chosen) if former != name),
        api_cluster=name if server.identifies_cluster else UNIDENTIFIED,
        released_name=released_name,
        backups=backups,
    )
    return Config((replace(cluster, **changes),))


def load(path: Path) -> Config:
    """Read a clusters.toml. Raises ConfigError."""
    try:
        text = read_text(path)
        raw = tomllib.loads(text)
    except FileNotFoundError as exc:
        raise ConfigError(
            f"There is no configuration file {path}.", "Specify one with --config, or a host with --ssh."
        ) from exc
    except OSError as exc:
        raise ConfigError(f"The configuration file {path} cannot be read: {reason(exc)}.") from exc
    except UnicodeDecodeError as exc:
        line = bytes(exc.object[: exc.start]).count(b"\n") + 1
        raise ConfigError(
            f"The configuration file {path} cannot be read: line {line} is not UTF-8.",
            "Save the file as UTF-8.",
        ) from exc
    except tomllib.TOMLDecodeError as exc:
        raise ConfigError(f"{path} is not valid TOML: {exc}.", strange_sign(text)) from exc
    # The only other cause: Python does not parse integers of more than 4300 digits.
    except ValueError as exc:
        raise ConfigError(
            f"{path} contains a number with thousands of digits.", "Remove it. No key needs such a value."
        ) from exc
    no_nul(raw, path)
    Table(raw, path, "the file").allow({"clusters"})
    tables = raw.get("clusters")
    if not isinstance(tables, dict) or not tables:
        raise ConfigError(f"{path} defines no cluster.", "It needs at least one [clusters.NAME] table.")
    configured = [_cluster(name, values, path) for name, values in tables.items()]
    return Config(tuple(_separate_backups(cluster, configured) for cluster in configured), path)


def _separate_backups(cluster: ClusterConfig, configured: list[ClusterConfig]) -> ClusterConfig:
    """Give the cluster its own backup directory if it shares the default, as "prod/eu" and "prod eu" do."""
    default = backups_directory(cluster.name)
    shared = sum(other.backups.directory == default for other in configured) > 1
    if not shared or cluster.backups.directory != default or default.name == cluster.name:
        return cluster
    directory = _name_separate_directory(cluster.name)
    return replace(cluster, backups=replace(cluster.backups, directory=directory))


def from_ssh(target: str, **changes: Any) -> Config:
    """Return a configuration for ``core@masternode1`` or ``core@masternode1:2222``. Raises ConfigError."""
    host = _login(target, f"--ssh {target!r}", Layout())
    cluster = ClusterConfig(host.name, (host,), discover=True)
    if host.port not in (None, SSH_PORT):  # forwarded ports of one host lead to different clusters
        cluster = ClusterConfig(f"{host.name}_{host.port}", (host,), discover=True, former_names=(host.name,))
    return Config((replace(cluster, released_name=host.name, **changes),))


def _login(target: str, what: str, layout: Layout) -> Host:
    """Parse a host that is written like an ssh argument. ``origin`` says in errors where it was written."""
    user, _, rest = target.removeprefix("ssh://").rpartition("@")
    address, port = rest, None
    if rest.startswith("["):
        address, closed, after = rest[1:].partition("]")
        text = after.removeprefix(":")
        if not closed:
            raise ConfigError(f"{what} is missing a closing bracket.", "Write it as core@[fd00::1].")
    else:
        address, _, text = rest.partition(":") if rest.count(":") == 1 else (rest, "", "")
    if text:
        port = port_of(text, what)
    if not address or address.startswith("-") or len(address.split()) != 1:
        raise ConfigError(f"{what} has no valid host name.", "Write it as core@masternode1.")
    return Host(address, address, port, user or None, layout)


def _cluster(name: str, values: Any, path: Path) -> ClusterConfig:
    header = f"clusters.{name}"
    table = Table(values, path, f"[{header}]")
    table.allow({each.name for each in fields(ClusterConfig)} - _DERIVED_FIELDS)
    ssh = table.table("ssh", f"[{header}.ssh]")
    ssh.allow({each.name for each in fields(SshOptions)})
    layout = _layout(Layout(), table.table("layout", f"[{header}.layout]"))
    reach = table.word("reach", REACHES)
    if reach == "api" and "kubeconfig" not in table.values:
        raise ConfigError(f'reach = "api" in {table.place} needs a kubeconfig.')
    hosts = table.values.get("hosts", [])
    if not isinstance(hosts, list):
        raise ConfigError(f"hosts in {table.place} must be [[{header}.hosts]] tables or names.")
    return ClusterConfig(
        name=name,
        hosts=tuple(_host(entry, layout, path, f"[[{header}.hosts]]") for entry in hosts),
        discover=not hosts,
        ssh=SshOptions(
            user=ssh.text("user"),
            port=ssh.port("port"),
            identity=ssh.file("identity"),
            known_hosts=ssh.file("known_hosts"),
            config=ssh.file("config"),
        ),
        layout=layout,
        kubeconfig=table.file("kubeconfig"),
        context=table.text("context"),
        reach=reach,
        colour=table.word("colour", COLOURS),
        read_only=table.flag("read_only"),
        backups=backups_of(table.table("backups", f"[{header}.backups]")),
        stores=stores_of(table.values.get("stores", []), path, f"[[{header}.stores]]"),
    )


def _host(value: Any, layout: Layout, path: Path, where: str) -> Host:
    """Parse a host that is written like an ssh argument, or as a table."""
    if isinstance(value, str):
        return _login(value, f"{value!r} in {where} of {path}", layout)
    table = Table(value, path, where)
    table.allow({each.name for each in fields(Host)})
    name = table.text("name") or table.text("address")
    if not name:
        raise ConfigError(f"A host in {table.place} has neither a name nor an address.")
    table = table.named(name)
    return Host(
        name=name,
        address=table.text("address") or name,
        port=table.port("port"),
        user=table.text("user"),
        layout=_layout(layout, table.table("layout")),
    )


def _layout(base: Layout, table: Table) -> Layout:
    table.allow({*PATH_FIELDS, "sudo"})
    changes: dict[str, Any] = {key: table.text(key) for key in table.values if key != "sudo"}
    for key, value in changes.items():
        if value and not value.startswith("/"):
            raise ConfigError(f"{key} = {value!r} in {table.place} must be an absolute path.")
    if "sudo" in table.values:
        changes["sudo"] = table.texts("sudo", '["sudo", "-n"]')
    return replace(base, **changes)


def _in(path: Path | None) -> str:
    return f" in {path}" if path else ""
