"""Parses clusters.toml. An unknown key raises an error that names the file, the key and the closest match."""

import os
import re
import tomllib
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import Any

from etcdtui.config.cluster_names import FALLBACK_NAME, UNIDENTIFIED, derive_cluster_name, qualify_name
from etcdtui.config.kube_contexts import (
    find_server,
    find_unqualified_name,
    list_former_names,
)
from etcdtui.config.kubeconfig import list_kubeconfig_files
from etcdtui.config.stores import parse_backups_config, parse_stores
from etcdtui.config.table import ConfigTable, parse_port, reject_nul_characters, suggest_choice
from etcdtui.config.text_files import describe_paste_artifact, read_text
from etcdtui.config.user import get_backups_directory
from etcdtui.errors import ConfigError
from etcdtui.openshift.paths import PATH_FIELDS, Layout
from etcdtui.stores.factory import BackupsConfig, StoreConfig
from etcdtui.text import describe_exception, join_with_and

SSH_PORT = 22
TRANSPORTS = ("ssh", "api")
COLOURS = ("red", "orange", "yellow", "green", "blue", "purple", "grey")
_DERIVED_FIELDS = frozenset(
    {"name", "former_names", "api_cluster", "unqualified_name", "flags_name", "other_directories"}
)
# tomllib's time and memory grow with the square of the number of parts in a key.
_DEEP_KEY_PATTERN = re.compile(r"""(?:\.[ \t]*+(?:[\w-]++|"(?:[^"\\\n]|\\.)*+"|'[^'\n]*+')[ \t]*+){64}""")


@dataclass(frozen=True, slots=True)
class ConfiguredHost:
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
    ``host_api`` lets the hosts' own oc stand in for the login. ``backups.directory`` has a default.

    ``former_names`` are names under which this cluster's records may be mixed with those of other clusters.
    ``api_cluster`` is the cluster that the API login reaches, if known. Hosts that were saved for a different
    one are not loaded.

    The remaining fields are only set for a cluster that is selected by flags. ``unqualified_name`` is the
    host or context that they name, without a digest, which stored records may have as their cluster. If the
    cluster also has an entry in clusters.toml, ``flags_name`` is the name that the flags alone would give it.
    ``other_directories`` hold the local backups that were taken when the cluster was selected in another way.
    """

    name: str
    hosts: tuple[ConfiguredHost, ...] = ()
    discover: bool = False
    ssh: SshOptions = field(default_factory=SshOptions)
    layout: Layout = field(default_factory=Layout)
    kubeconfig: str | None = None
    context: str | None = None
    reach: str = ""
    host_api: bool = True
    colour: str = ""
    read_only: bool = False
    backups: BackupsConfig = field(default_factory=BackupsConfig)
    stores: tuple[StoreConfig, ...] = ()
    former_names: tuple[str, ...] = ()
    api_cluster: str = ""
    unqualified_name: str = ""
    flags_name: str = ""
    other_directories: tuple[Path, ...] = ()

    def __post_init__(self) -> None:
        if not self.backups.directory.parts:  # an empty Path means that no directory was configured
            with_default = replace(self.backups, directory=get_backups_directory(self.name))
            object.__setattr__(self, "backups", with_default)

    @property
    def given_host(self) -> ConfiguredHost | None:
        """The host that leads to the others, as with --ssh. It is known only by its address."""
        first = self.hosts[0] if self.hosts and self.discover else None
        return first if first and first.name == first.address else None

    @property
    def is_named_after_address(self) -> bool:
        """Whether ``name`` only serves to store the records, and the hosts say which name to show."""
        return bool(self.hosts and self.unqualified_name) and not self.flags_name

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
        directories = [get_backups_directory(name) for name in (self.name, *self.former_names)]
        directories += self.other_directories
        if self.api_cluster not in ("", UNIDENTIFIED):
            directories.append(_get_separate_backup_directory(self.api_cluster))
        return tuple(path for path in dict.fromkeys(directories) if path != self.backups.directory)


def _get_separate_backup_directory(name: str) -> Path:
    return get_backups_directory(qualify_name(name, name))


class ClusterNotChosen(ConfigError):
    """Several clusters are configured, and no option selects one."""


@dataclass(frozen=True, slots=True)
class Config:
    """All configured clusters, in the order of the file."""

    clusters: tuple[ClusterConfig, ...]
    path: Path | None = None

    def get_cluster(self, name: str | None) -> ClusterConfig:
        """Return the cluster called ``name``, or the only one for None. Raises ConfigError."""
        names = [cluster.name for cluster in self.clusters]
        if name is None:
            if len(names) > 1:
                listing = join_with_and(sorted(names))
                raise ClusterNotChosen(
                    f"There are several clusters{_format_path_suffix(self.path)}: {listing}.",
                    "Choose one with --cluster NAME.",
                )
            return self.clusters[0]
        for cluster in self.clusters:
            if cluster.name == name:
                return cluster
        raise ConfigError(
            f"There is no cluster {name!r}{_format_path_suffix(self.path)}.", suggest_choice(name, names)
        )


def make_config_from_kubeconfig(kubeconfig: str | None, context: str | None, **changes: Any) -> Config:
    """Return a configuration that finds the control plane nodes through the API and logs in as core.

    The cluster is named after its API server, because the context of every OpenShift cluster is called admin.
    """
    selected_context, server = find_server(kubeconfig, context)
    unqualified_name = find_unqualified_name(kubeconfig, context)
    backups = BackupsConfig()
    if server.host:
        name = derive_cluster_name(server)
        if unqualified_name != name and unqualified_name in (context, FALLBACK_NAME):
            # The directory of that name holds backups that were taken with other flags, which --keep with
            # these flags must not remove.
            backups = BackupsConfig(_get_separate_backup_directory(name))
        # Pin the context, or `oc config use-context` would switch clusters under this name.
        context = selected_context
    else:
        # The server is unknown, so the context and the kubeconfig files have to identify the cluster.
        real_paths = [os.path.realpath(file) for file in list_kubeconfig_files(kubeconfig)]
        name = qualify_name(selected_context or FALLBACK_NAME, selected_context, *real_paths)
    cluster = ClusterConfig(
        name,
        discover=True,
        ssh=SshOptions(user="core"),
        kubeconfig=kubeconfig or "",
        context=context,
        former_names=tuple(
            former for former in list_former_names(server, selected_context) if former != name
        ),
        api_cluster=name if server.identifies_cluster else UNIDENTIFIED,
        unqualified_name=unqualified_name,
        backups=backups,
    )
    return Config((replace(cluster, **changes),))


def load_config(path: Path) -> Config:
    """Read a clusters.toml. Raises ConfigError."""
    clusters = parse_clusters(read_cluster_tables(path), path)
    if not clusters:
        raise _make_empty_error(path)
    return Config(clusters, path)


def load_each_cluster(path: Path) -> dict[str, ClusterConfig | ConfigError]:
    """Like ``load_config``, but the error in one entry only takes that entry's place."""
    tables = read_cluster_tables(path)
    if not tables:
        raise _make_empty_error(path)
    entries: dict[str, ClusterConfig | ConfigError] = {}
    for name, values in tables.items():
        try:
            entries[name] = _parse_cluster(name, values, path)
        except ConfigError as error:
            entries[name] = error
    valid = [entry for entry in entries.values() if isinstance(entry, ClusterConfig)]
    return entries | {entry.name: _resolve_backup_directory_clash(entry, valid) for entry in valid}


def parse_clusters(tables: dict[str, Any], path: Path) -> tuple[ClusterConfig, ...]:
    """Parse the result of ``read_cluster_tables``. Raises ConfigError."""
    configured = [_parse_cluster(name, values, path) for name, values in tables.items()]
    return tuple(_resolve_backup_directory_clash(cluster, configured) for cluster in configured)


def read_cluster_tables(path: Path) -> dict[str, Any]:
    """Return each cluster's table as it is written. Raises ConfigError."""
    try:
        text = read_text(path)
        if _DEEP_KEY_PATTERN.search(text):
            raise _make_nesting_error(path)
        raw = tomllib.loads(text)
        reject_nul_characters(raw, path)
    except RecursionError:
        raise _make_nesting_error(path) from None
    except FileNotFoundError as exc:
        raise ConfigError(
            f"There is no configuration file {path}.", "Specify one with --config, or a host with --ssh."
        ) from exc
    except OSError as exc:
        raise ConfigError(
            f"The configuration file {path} cannot be read: {describe_exception(exc)}."
        ) from exc
    except UnicodeDecodeError as exc:
        line = bytes(exc.object[: exc.start]).count(b"\n") + 1
        raise ConfigError(
            f"The configuration file {path} cannot be read: line {line} is not UTF-8.",
            "Save the file as UTF-8.",
        ) from exc
    except tomllib.TOMLDecodeError as exc:
        raise ConfigError(f"{path} is not valid TOML: {exc}.", describe_paste_artifact(text)) from exc
    except ValueError as exc:
        # The only remaining cause is that Python does not parse integers of more than 4300 digits.
        raise ConfigError(
            f"{path} contains a number with thousands of digits.", "Remove it. No key needs such a value."
        ) from exc
    ConfigTable(raw, path, "the file").reject_unknown_keys({"clusters"})
    tables = raw.get("clusters", {})
    if not isinstance(tables, dict):
        raise _make_empty_error(path)
    return tables


def _make_empty_error(path: Path) -> ConfigError:
    return ConfigError(f"{path} defines no cluster.", "It needs at least one [clusters.NAME] table.")


def _make_nesting_error(path: Path) -> ConfigError:
    return ConfigError(f"{path} is nested too deeply.", "Remove the key or value with dozens of levels.")


def _resolve_backup_directory_clash(cluster: ClusterConfig, configured: list[ClusterConfig]) -> ClusterConfig:
    """Give the cluster a separate backup directory if another cluster has the same default directory.

    That happens with names such as "prod/eu" and "prod eu". A cluster whose name is exactly the directory's
    name keeps the directory.
    """
    default = get_backups_directory(cluster.name)
    is_shared = sum(other.backups.directory == default for other in configured) > 1
    if not is_shared or cluster.backups.directory != default or default.name == cluster.name:
        return cluster
    directory = _get_separate_backup_directory(cluster.name)
    return replace(cluster, backups=replace(cluster.backups, directory=directory))


def make_config_from_ssh(target: str, **changes: Any) -> Config:
    """Return a configuration for ``core@masternode1`` or ``core@masternode1:2222``. Raises ConfigError."""
    host = parse_ssh_target(target, f"--ssh {target!r}", Layout())
    name = name_after_host(host)
    former_names = () if name == host.name else (host.name,)
    cluster = ClusterConfig(
        name, (host,), discover=True, former_names=former_names, unqualified_name=host.name
    )
    return Config((replace(cluster, **changes),))


def name_after_host(host: ConfiguredHost) -> str:
    """Return the name of the records of --ssh. Forwarded ports of one host lead to different clusters."""
    return host.address if host.port in (None, SSH_PORT) else f"{host.address}_{host.port}"


def parse_ssh_target(target: str, origin: str, layout: Layout) -> ConfiguredHost:
    """Parse a host that is written like an ssh argument. ``origin`` says in errors where it was written."""
    user, _, rest = target.removeprefix("ssh://").rpartition("@")
    if rest.startswith("["):
        address, closing_bracket, after_bracket = rest.removeprefix("[").partition("]")
        port_text = after_bracket.removeprefix(":")
        if not closing_bracket:
            raise ConfigError(f"{origin} is missing a closing bracket.", "Write it as core@[fd00::1].")
    elif rest.count(":") == 1:
        address, _, port_text = rest.partition(":")
    else:  # a name or a bare IPv6 address, without a port
        address, port_text = rest, ""
    port = parse_port(port_text, origin) if port_text else None
    if not address or address.startswith("-") or len(address.split()) != 1 or "/" in address:
        raise ConfigError(f"{origin} has no valid host name.", "Write it as core@masternode1.")
    if user.startswith("ssh "):  # a whole command was pasted
        raise ConfigError(f"{origin} has no valid user name.", "Write it as core@masternode1.")
    return ConfiguredHost(address, address, port, user or None, layout)


def _parse_cluster(name: str, values: Any, path: Path) -> ClusterConfig:
    header = f"clusters.{name}"
    table = ConfigTable(values, path, f"[{header}]")
    table.reject_unknown_keys({config_field.name for config_field in fields(ClusterConfig)} - _DERIVED_FIELDS)
    ssh = table.get_table("ssh", f"[{header}.ssh]")
    ssh.reject_unknown_keys({config_field.name for config_field in fields(SshOptions)})
    layout = _parse_layout(Layout(), table.get_table("layout", f"[{header}.layout]"))
    reach = table.get_choice("reach", TRANSPORTS)
    if reach == "api" and "kubeconfig" not in table.values:
        raise ConfigError(f'reach = "api" in {table.location} needs a kubeconfig.')
    hosts = table.values.get("hosts", [])
    if not isinstance(hosts, list):
        raise ConfigError(f"hosts in {table.location} must be [[{header}.hosts]] tables or names.")
    return ClusterConfig(
        name=name,
        hosts=tuple(_parse_host(entry, layout, path, f"[[{header}.hosts]]") for entry in hosts),
        discover=table.get_bool("discover", default=not hosts),
        ssh=SshOptions(
            user=ssh.get_string("user"),
            port=ssh.get_port("port"),
            identity=ssh.get_path("identity"),
            known_hosts=ssh.get_path("known_hosts"),
            config=ssh.get_path("config"),
        ),
        layout=layout,
        kubeconfig=table.get_path("kubeconfig"),
        context=table.get_string("context"),
        reach=reach,
        host_api=table.get_bool("host_api", default=True),
        colour=table.get_choice("colour", COLOURS),
        read_only=table.get_bool("read_only"),
        backups=parse_backups_config(table.get_table("backups", f"[{header}.backups]")),
        stores=parse_stores(table.values.get("stores", []), path, f"[[{header}.stores]]"),
    )


def _parse_host(value: Any, layout: Layout, path: Path, header: str) -> ConfiguredHost:
    """Parse a host that is written like an ssh argument, or as a table."""
    if isinstance(value, str):
        return parse_ssh_target(value, f"{value!r} in {header} of {path}", layout)
    table = ConfigTable(value, path, header)
    table.reject_unknown_keys({config_field.name for config_field in fields(ConfiguredHost)})
    name = table.get_string("name") or table.get_string("address")
    if not name:
        raise ConfigError(f"A host in {table.location} has neither a name nor an address.")
    table = table.with_name(name)
    return ConfiguredHost(
        name=name,
        address=table.get_string("address") or name,
        port=table.get_port("port"),
        user=table.get_string("user"),
        layout=_parse_layout(layout, table.get_table("layout")),
    )


def _parse_layout(base: Layout, table: ConfigTable) -> Layout:
    """Return ``base`` with the paths and the sudo command that the table overrides."""
    table.reject_unknown_keys({*PATH_FIELDS, "sudo"})
    changes: dict[str, Any] = {key: table.get_string(key) for key in table.values if key != "sudo"}
    for key, value in changes.items():
        if value and not value.startswith("/"):
            raise ConfigError(f"{key} = {value!r} in {table.location} must be an absolute path.")
    if "sudo" in table.values:
        changes["sudo"] = table.get_string_list("sudo", '["sudo", "-n"]')
    return replace(base, **changes)


def _format_path_suffix(path: Path | None) -> str:
    return f" in {path}" if path else ""
