"""Makes the entry for a cluster that flags have opened, and appends it to clusters.toml."""

import os
import tomllib
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from etcdtui.config.clusters import ClusterConfig, parse_clusters, read_cluster_tables
from etcdtui.config.entry_text import format_entry
from etcdtui.config.kubeconfig import list_kubeconfig_files, read_kubeconfig
from etcdtui.config.text_files import decode_text
from etcdtui.errors import ConfigError
from etcdtui.local_files import lock_file, translate_os_errors
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.text import sanitize

KEEP = {"last": 3, "daily": 7, "weekly": 4}
MAX_AGE_HOURS = 26  # a night's backup may start later, and take longer, than the one before
STORE_NAME = "store"


def make_entry(
    opened: ClusterConfig, store: Path | None, *, prunes_local: bool = True, prunes_store: bool = True
) -> dict[str, Any]:
    entry: dict[str, Any] = {}
    if opened.kubeconfig is not None:
        entry["kubeconfig"] = _find_kubeconfig_file(opened.kubeconfig, opened.context or "")
        entry |= _drop_empty(context=opened.context)
    # Flags get these restrictions from any entry that may be the same cluster.
    entry |= _drop_empty(read_only=opened.read_only) | ({} if opened.host_api else {"host_api": False})
    entry |= _drop_empty(ssh=_drop_empty(**asdict(opened.ssh)))
    if host := opened.given_host:
        entry["discover"] = True  # a complete list would be outdated by the first replacement
        # It gets no name, because its address could then not be an alias in ssh_config.
        entry["hosts"] = [_drop_empty(address=host.address, port=host.port, user=host.user)]
    entry["backups"] = {"max_age": MAX_AGE_HOURS} | ({"keep": KEEP} if prunes_local else {})
    if store is not None:
        rule = {"keep": KEEP} if prunes_store else {}
        entry["stores"] = [{"kind": "directory", "name": STORE_NAME, "path": str(store), **rule}]
    return entry


def _drop_empty(**values: object) -> dict[str, Any]:
    return {key: value for key, value in values.items() if value}


def _find_kubeconfig_file(kubeconfig: str, context: str) -> str:
    """Return the file with the context, so that the entry does not follow KUBECONFIG to another cluster.

    Return "", which stands for all the files that oc reads, if the login is spread over several.
    """
    merged = read_kubeconfig(list_kubeconfig_files(kubeconfig))
    chosen = merged.contexts.get(context)
    if chosen is None:
        return os.path.abspath(os.path.expanduser(kubeconfig)) if kubeconfig else ""
    server = merged.clusters.get(str(chosen.values.get("cluster")), chosen)
    user = merged.users.get(str(chosen.values.get("user")), chosen)
    return os.path.abspath(chosen.file) if chosen.file == server.file == user.file else ""


def append_entry(path: Path, name: str, entry: dict[str, Any]) -> None:
    """Add the entry, and keep the file's bytes, mode and links. Raises ConfigError or LocalFileError."""
    try:
        addition = format_entry(name, entry).encode()
    except UnicodeEncodeError as error:
        raise ConfigError("A path is not UTF-8, so clusters.toml cannot hold it.", "Rename it.") from error
    with translate_os_errors(f"{path} cannot be written"):
        path.parent.mkdir(parents=True, exist_ok=True)
        with open(path, "a+b", buffering=0) as file, lock_file(path):
            file.seek(0)
            old = file.readall()
            if old:
                addition = (b"\n" if old.endswith(b"\n") else b"\n\n") + addition
            try:
                _require_pure_addition(path, name, entry, old + addition)
                while addition:
                    addition = addition[file.write(addition) :]
                os.fsync(file.fileno())
            except BaseException:
                with suppress(OSError):  # half an entry, or an empty file, would stop every command
                    file.truncate(len(old))
                    if not old and not path.is_symlink():
                        path.unlink()
                raise


def _require_pure_addition(path: Path, name: str, entry: dict[str, Any], content: bytes) -> None:
    tables = read_cluster_tables(path)
    for other in tables:
        # Such names would share their directories.
        if make_safe_name(other).lower() == make_safe_name(name).lower():
            raise ConfigError(
                f"{path} already has an entry called {sanitize(other)}, which may be another cluster.",
                "If it is this cluster, select it with --cluster alone. Otherwise, add --name NAME.",
            )
    try:
        new_tables = tomllib.loads(decode_text(content))["clusters"]
    except ValueError:
        new_tables = None
    if new_tables != {**tables, name: entry}:
        raise ConfigError(
            f"An entry cannot be appended to {path}.",
            "Save the file as UTF-8, with a [clusters.NAME] table for each cluster.",
        )
    parse_clusters(new_tables, path)
