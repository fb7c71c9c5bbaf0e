"""Turn a context of the kubeconfig into the Kubernetes library's settings, and run its login program.

The library gets only the chosen cluster and user, and loads their credentials. Left to itself, it would read
the files differently than kubectl, ignore impersonation and proxy credentials, and wait forever for a login
program.
"""

import atexit
import base64
import contextlib
import os
import tempfile
import threading
from datetime import UTC, datetime
from functools import cache
from pathlib import Path
from typing import IO, Any
from urllib.parse import quote, urlsplit

from kubernetes import client, config
from kubernetes.config import kube_config

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.config.kubeconfig import (
    CHECK_HINT,
    Kubeconfig,
    KubeconfigEntry,
    list_kubeconfig_files,
    read_kubeconfig,
)
from etcdtui.errors import AuthFailed, ConfigError, EtcdTuiError
from etcdtui.local_files import LocalFileError
from etcdtui.network.proxies import Proxy, find_api_proxy
from etcdtui.network.trust import find_system_ca_error
from etcdtui.remote.kubernetes import kubectl_rules
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from etcdtui.temporary_space import choose_credentials_directory
from etcdtui.text import describe_exception, sanitize

KubeconfigMtimes = tuple[tuple[int, int] | None, ...]
"""The mtime (ns) and size in bytes of each kubeconfig, or None for a missing file."""

_LOAD_LOCK = threading.Lock()
"""The library shares its temporary certificate files between threads before it has written them."""

_IMPERSONATION_HEADERS = {"as": "Impersonate-User", "as-uid": "Impersonate-Uid"}
_OWN_DESCRIPTORS = "/proc/self/fd"  # only Linux can open an unnamed file again
_IN_CLUSTER_SOURCE = "the service account of this pod"
_POD_NAMESPACE_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"


def check_kubeconfig(kubeconfig: str | None, context: str | None) -> None:
    """Raise ConfigError if the file or the context cannot be used. This neither logs in nor connects."""
    load_settings(client.Configuration(), kubeconfig, context, None)


def load_settings(
    settings: Any, kubeconfig: str | None, context: str | None, program: LoginProgram | None
) -> str:
    """Fill in the Kubernetes library's ``settings``, and return the source of the credentials.

    Without ``program``, credentials that need a login are left out. Raises ConfigError or AuthFailed.
    """
    try:
        return _fill_in_settings(settings, kubeconfig, context, program)
    except EtcdTuiError:
        raise
    except (config.ConfigException, OSError, KeyError, TypeError, AttributeError, ValueError) as exc:
        path = os.pathsep.join(_list_existing_files(kubeconfig))
        # A value of the wrong type raises these, with messages that say nothing about the file.
        if isinstance(exc, KeyError | TypeError | AttributeError):
            detail = "it does not have the structure of a kubeconfig"
        else:
            detail = describe_exception(exc)
        subject = f"The kubeconfig {path}" if path else "The kubeconfig"
        raise ConfigError(f"{subject} cannot be used: {detail}.", CHECK_HINT) from exc


def _fill_in_settings(
    settings: Any, kubeconfig: str | None, context: str | None, program: LoginProgram | None
) -> str:
    files = _list_existing_files(kubeconfig)
    if kubeconfig and not files:
        raise ConfigError(f"There is no kubeconfig {kubeconfig}.", "Correct the path of the kubeconfig.")
    if not files:
        try:
            config.load_incluster_config(client_configuration=settings)
        except config.ConfigException as exc:
            raise ConfigError(
                "There is no kubeconfig (KUBECONFIG or ~/.kube/config), and etcdtui is not running in a pod.",
                Advice("Set kubeconfig in the configuration, or log in:", ShellCommand("oc login")),
            ) from exc
        settings.namespace = Path(_POD_NAMESPACE_FILE).read_text(encoding="utf-8").strip()
        _configure_proxy(settings, None)
        return _IN_CLUSTER_SOURCE
    merged = read_kubeconfig(files)
    if not merged.files:
        raise ConfigError(
            f"The kubeconfig {os.pathsep.join(files)} is empty.",
            Advice("Log in again:", ShellCommand("oc login")),
        )
    paths = os.pathsep.join(merged.files)
    active_context = _choose_context(merged, context, paths)
    cluster = merged.clusters[str(active_context.get("cluster", ""))].values
    user_entry = merged.users.get(str(active_context.get("user", "")), KubeconfigEntry("", {}))
    user = user_entry.values
    kubectl_rules.normalize_entries(cluster, user)
    expires = None
    if program is not None:
        expires = _run_login_program(cluster, user_entry, program)
    else:
        for key in ("exec", "auth-provider"):
            user.pop(key, None)
    directory = _choose_certificate_directory(cluster, user)
    if directory and os.path.isdir(_OWN_DESCRIPTORS):
        _move_data_to_unnamed_files(directory, cluster, user)
    loader = kube_config.KubeConfigLoader(
        {
            "contexts": [{"name": "context", "context": {"cluster": "cluster", "user": "user"}}],
            "clusters": [{"name": "cluster", "cluster": cluster}],
            "users": [{"name": "user", "user": user}],
        },
        active_context="context",
        temp_file_path=directory,
    )
    with _LOAD_LOCK:
        loader.load_and_set(settings)
    _check_server_url(settings.host, paths)
    lacks_ca = settings.host.startswith("https://") and settings.verify_ssl and not settings.ssl_ca_cert
    if lacks_ca and (ca_error := find_system_ca_error()):
        raise ca_error
    _configure_proxy(settings, str(cluster.get("proxy-url", "")))
    settings.impersonation = _make_impersonation_headers(user)
    settings.namespace = str(active_context.get("namespace", ""))
    expires = expires or getattr(loader, "expiry", None)

    def check_not_expired(_: Any) -> None:
        # The library would log in again during a request, but only ``load_settings`` may do that.
        if isinstance(expires, datetime) and _assume_utc(expires) <= datetime.now(UTC):
            raise AuthFailed(f"The login of {paths} has expired.", "Log in again.")

    settings.refresh_api_key_hook = check_not_expired
    return paths


def _choose_context(merged: Kubeconfig, context: str | None, paths: str) -> dict[str, Any]:
    """Return the given or the current context, whose cluster is defined. Raises ConfigError."""
    name = context or merged.current_context
    if not name:
        raise ConfigError(
            f"The kubeconfig {paths} has no current context.",
            Advice(
                "Set context in the configuration, or choose one:", ShellCommand("oc config use-context NAME")
            ),
        )
    if name not in merged.contexts:
        raise ConfigError(
            f"The kubeconfig {paths} has no context {name!r}.",
            f"Choose one of the kubeconfig's contexts: {sanitize(', '.join(merged.contexts), 1000)}."
            if merged.contexts
            else Advice("Add a context to the kubeconfig by logging in:", ShellCommand("oc login")),
        )
    values = merged.contexts[name].values
    cluster_name = str(values.get("cluster", ""))
    if cluster_name not in merged.clusters:
        raise ConfigError(
            f"The kubeconfig {paths} has no cluster {cluster_name!r}, which its context {name!r} refers to.",
            Advice("Choose another context, or log in again:", ShellCommand("oc login")),
        )
    return values


def get_proxy(settings: Any) -> Proxy | None:
    """Return the proxy that leads to the API, if there is one."""
    return getattr(settings, "chosen_proxy", None)


def _move_data_to_unnamed_files(directory: str, *entries: dict[str, Any]) -> None:
    """The library's own files for certificates and keys would stay behind if etcdtui is killed."""
    for entry in entries:
        for key in ("certificate-authority", "client-certificate", "client-key"):
            if data := entry.pop(f"{key}-data", None):
                file = _write_unnamed_file(directory, base64.b64decode(data))
                entry[key] = f"{_OWN_DESCRIPTORS}/{file.fileno()}"


@cache
def _write_unnamed_file(directory: str, content: bytes) -> IO[bytes]:
    """The cache keeps it open, because each new connection reads it again."""
    file = tempfile.TemporaryFile(dir=directory)  # noqa: SIM115
    file.write(content)
    file.flush()
    atexit.register(file.close)
    return file


def _choose_certificate_directory(*entries: dict[str, Any]) -> str | None:
    """Return where the library may write the certificates and keys in ``entries``, if there are any."""
    has_data = any(key.endswith("-data") for entry in entries for key in entry)
    try:
        return choose_credentials_directory() if has_data else None
    except LocalFileError as error:
        raise ConfigError(
            f"The kubeconfig's certificates cannot be stored. {error.message}", error.hint
        ) from error


def get_impersonation_headers(settings: Any) -> list[tuple[str, str]]:
    """Return the impersonation headers for each request. A header may occur several times."""
    return getattr(settings, "impersonation", [])


def _make_impersonation_headers(user: dict[str, Any]) -> list[tuple[str, str]]:
    """Build the Impersonate-* headers from the ``as`` and ``as-*`` keys of a kubeconfig's user."""
    headers = [(header, str(user[key])) for key, header in _IMPERSONATION_HEADERS.items() if user.get(key)]
    headers += [("Impersonate-Group", str(group)) for group in user.get("as-groups") or ()]
    for name, values in (user.get("as-user-extra") or {}).items():
        headers += [(f"Impersonate-Extra-{quote(str(name), safe='')}", str(value)) for value in values or ()]
    if headers and not user.get("as"):
        raise ConfigError(
            "The kubeconfig impersonates groups without naming a user.",
            'Add "as" to the user in the kubeconfig.',
        )
    return headers


def _check_server_url(url: str, paths: str) -> None:
    try:
        is_invalid = not urlsplit(url).hostname or urlsplit(url).port == 0
    except ValueError:
        is_invalid = True
    if is_invalid:
        raise ConfigError(
            f"The kubeconfig {paths} has an invalid server address: {sanitize(url, 200)!r}.",
            Advice(
                "Write the kubeconfig's server as https://HOST:6443, or log in again:",
                ShellCommand("oc login"),
            ),
        )


def _configure_proxy(settings: Any, proxy_url: str | None) -> None:
    proxy = settings.chosen_proxy = find_api_proxy(settings.host, proxy_url)
    settings.proxy = proxy.url if proxy else None
    settings.proxy_headers = proxy.headers if proxy else None
    settings.no_proxy = ""  # the library would apply it to proxy-url too


def _run_login_program(
    cluster: dict[str, Any], entry: KubeconfigEntry, program: LoginProgram
) -> datetime | None:
    """Run the login program, put its credentials into the user's settings, and return their expiry."""
    user = entry.values
    if "exec" not in user:
        return None
    credentials = program.run(user.pop("exec"), cluster, os.path.dirname(os.path.abspath(entry.file)))
    if credentials.token:
        user["token"] = credentials.token
    if credentials.certificate:
        for key, text in (
            ("client-certificate-data", credentials.certificate),
            ("client-key-data", credentials.key),
        ):
            user[key] = base64.b64encode(text.encode()).decode()
    with contextlib.suppress(ValueError):
        return datetime.fromisoformat(credentials.expires)
    return None


def read_mtimes(kubeconfig: str | None) -> KubeconfigMtimes:
    """Return the mtime (ns) and size of each kubeconfig, or None for a missing file."""
    mtimes: list[tuple[int, int] | None] = []
    for path in list_kubeconfig_files(kubeconfig):
        try:
            stat = os.stat(path)
            mtimes.append((stat.st_mtime_ns, stat.st_size))
        except OSError:
            mtimes.append(None)
    return tuple(mtimes)


def _list_existing_files(kubeconfig: str | None) -> list[str]:
    return list(filter(os.path.exists, list_kubeconfig_files(kubeconfig)))


def _assume_utc(moment: datetime) -> datetime:
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)
