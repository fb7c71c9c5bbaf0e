"""Find and read the kubeconfig, and run its login program.

The Kubernetes library merges the files and loads the credentials. Left to itself, it would choose a different
current context than kubectl, ignore impersonation and proxy credentials, and wait forever for a login
program.
"""

from __future__ import annotations

import base64
import contextlib
import os
import re
import threading
from datetime import UTC, datetime
from pathlib import Path
from stat import S_ISFIFO
from typing import Any
from urllib.parse import quote, urlsplit

from kubernetes import client, config
from kubernetes.config import kube_config
from yaml import MarkedYAMLError, YAMLError, safe_load

from etcdtui.config.text_files import MAX_KUBECONFIG_BYTES, describe_paste_artifact, read_bytes
from etcdtui.errors import AuthFailed, ConfigError, EtcdTuiError
from etcdtui.local_files import LocalFileError
from etcdtui.network.proxies import Proxy, find_api_proxy
from etcdtui.remote.kubernetes import kubectl_rules
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from etcdtui.temporary_space import choose_credentials_directory
from etcdtui.text import describe_exception, sanitize

KubeconfigMtimes = tuple[tuple[int, int] | None, ...]
"""The mtime (ns) and size in bytes of each kubeconfig, or None for a missing file."""

_LOAD_LOCK = threading.Lock()
"""The library shares its temporary certificate files between threads before it has written them."""

_IMPERSONATION_HEADERS = {"as": "Impersonate-User", "as-uid": "Impersonate-Uid"}
_IN_CLUSTER_SOURCE = "the service account of this pod"
_POD_NAMESPACE_FILE = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
# these take precedence over the login program
_KEYS_OVERRIDING_EXEC = ("auth-provider", "token", "tokenFile")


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
    except (config.ConfigException, YAMLError, OSError, KeyError, TypeError, ValueError) as exc:
        path = kubeconfig or find_kubeconfigs()
        # The parser raises these, with messages that say nothing about the file.
        if isinstance(exc, KeyError | TypeError):
            detail = "it does not have the structure of a kubeconfig"
        else:
            detail = describe_exception(exc)
        subject = f"The kubeconfig {path}" if path else "The kubeconfig"
        raise ConfigError(
            f"{subject} cannot be used: {detail}.", "Check the kubeconfig with: kubectl config view"
        ) from exc


def _fill_in_settings(
    settings: Any, kubeconfig: str | None, context: str | None, program: LoginProgram | None
) -> str:
    if kubeconfig and not os.path.exists(os.path.expanduser(kubeconfig)):
        raise ConfigError(f"There is no kubeconfig {kubeconfig}.", "Correct the path of the kubeconfig.")
    paths = os.path.expanduser(kubeconfig) if kubeconfig else find_kubeconfigs()
    if not paths:
        try:
            config.load_incluster_config(client_configuration=settings)
        except config.ConfigException as exc:
            raise ConfigError(
                "There is no kubeconfig (KUBECONFIG or ~/.kube/config), and etcdtui is not running in a pod.",
                "Log in with oc login, or set kubeconfig in the configuration.",
            ) from exc
        settings.namespace = Path(_POD_NAMESPACE_FILE).read_text(encoding="utf-8").strip()
        _configure_proxy(settings, None)
        return _IN_CLUSTER_SOURCE
    paths, current_context = _find_current_context(paths)
    context_name = context or current_context
    if not context_name:
        raise ConfigError(
            f"The kubeconfig {paths} has no current context.",
            "Choose a context with oc config use-context NAME, or set context in the configuration.",
        )
    merged: Any = kube_config.KubeConfigMerger(paths).config
    context_names = [str(item["name"]) for item in merged["contexts"].value]
    if context_name not in context_names:
        raise ConfigError(
            f"The kubeconfig {paths} has no context {context_name!r}.",
            f"Choose one of the kubeconfig's contexts: {sanitize(', '.join(context_names), 1000)}."
            if context_names
            else "Add a context to the kubeconfig by logging in: oc login",
        )
    active_context = merged["contexts"].get_with_name(context_name)["context"]
    cluster = merged["clusters"].get_with_name(active_context["cluster"])["cluster"]
    user_entry = merged["users"].get_with_name(active_context.safe_get("user"), safe=True)
    user = user_entry["user"] if user_entry and user_entry.safe_get("user") else None
    kubectl_rules.normalize_entries(cluster, user)
    expires = None
    if program is not None:
        expires = _run_login_program(cluster, user, program)
    elif user is not None:
        for key in ("exec", "auth-provider"):
            user.value.pop(key, None)
    loader = kube_config.KubeConfigLoader(
        merged,
        active_context=context_name,
        config_base_path=None,
        temp_file_path=_choose_certificate_directory(cluster, user),
    )
    with _LOAD_LOCK:
        loader.load_and_set(settings)
    _check_server_url(settings.host, paths)
    _configure_proxy(settings, str(cluster.safe_get("proxy-url") or ""))
    settings.impersonation = _make_impersonation_headers(user)
    settings.namespace = str(active_context.safe_get("namespace") or "")
    expires = expires or getattr(loader, "expiry", None)

    def check_not_expired(_: Any) -> None:
        # The library would log in again during a request, but only ``load_settings`` may do that.
        if isinstance(expires, datetime) and _assume_utc(expires) <= datetime.now(UTC):
            raise AuthFailed(f"The login of {paths} has expired.", "Log in again.")

    settings.refresh_api_key_hook = check_not_expired
    return paths


def get_proxy(settings: Any) -> Proxy | None:
    """Return the proxy that leads to the API, if there is one."""
    return getattr(settings, "chosen_proxy", None)


def _choose_certificate_directory(*entries: Any) -> str | None:
    """Return where the library may write the certificates and keys in ``entries``, if there are any."""
    has_data = any(
        str(key).endswith("-data") for entry in entries if entry is not None for key in entry.value
    )
    try:
        return choose_credentials_directory() if has_data else None
    except LocalFileError as error:
        raise ConfigError(
            f"The kubeconfig's certificates cannot be stored. {error.message}", error.hint
        ) from error


def get_impersonation_headers(settings: Any) -> list[tuple[str, str]]:
    """Return the impersonation headers for each request. A header may occur several times."""
    return getattr(settings, "impersonation", [])


def _make_impersonation_headers(user: Any) -> list[tuple[str, str]]:
    """Build the Impersonate-* headers from the ``as`` and ``as-*`` keys of a kubeconfig's user."""
    fields = user.value if user is not None and isinstance(user.value, dict) else {}
    headers = [
        (header, str(fields[key])) for key, header in _IMPERSONATION_HEADERS.items() if fields.get(key)
    ]
    headers += [("Impersonate-Group", str(group)) for group in fields.get("as-groups") or ()]
    for name, values in (fields.get("as-user-extra") or {}).items():
        headers += [(f"Impersonate-Extra-{quote(str(name), safe='')}", str(value)) for value in values]
    if headers and not fields.get("as"):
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
            "Write the kubeconfig's server as https://HOST:6443, or log in again: oc login",
        )


def _configure_proxy(settings: Any, proxy_url: str | None) -> None:
    proxy = settings.chosen_proxy = find_api_proxy(settings.host, proxy_url)
    settings.proxy = proxy.url if proxy else None
    settings.proxy_headers = proxy.headers if proxy else None
    settings.no_proxy = ""  # the library would apply it to proxy-url too


def _run_login_program(cluster: Any, user: Any, program: LoginProgram) -> datetime | None:
    """Run the login program, put its credentials into the user's settings, and return their expiry."""
    if user is None or "exec" not in user or any(key in user for key in _KEYS_OVERRIDING_EXEC):
        return None
    kubeconfig_dir = os.path.dirname(os.path.abspath(user.path)) if user.path else ""
    credentials = program.run(user.value.pop("exec"), cluster.value, kubeconfig_dir)
    if credentials.token:
        user.value["token"] = credentials.token
    if credentials.certificate:
        for key, text in (
            ("client-certificate-data", credentials.certificate),
            ("client-key-data", credentials.key),
        ):
            user.value[key] = base64.b64encode(text.encode()).decode()
    with contextlib.suppress(ValueError):
        return datetime.fromisoformat(credentials.expires)
    return None


def read_mtimes(kubeconfig: str | None) -> KubeconfigMtimes:
    """Return the mtime (ns) and size of each kubeconfig, or None for a missing file."""
    mtimes: list[tuple[int, int] | None] = []
    paths = [os.path.expanduser(kubeconfig)] if kubeconfig else _list_candidate_paths()
    for path in paths:
        try:
            stat = os.stat(path)
            mtimes.append((stat.st_mtime_ns, stat.st_size))
        except OSError:
            mtimes.append(None)
    return tuple(mtimes)


def _list_candidate_paths() -> list[str]:
    """List the possible paths of the kubeconfig, whether or not they exist."""
    paths = [path for path in os.environ.get("KUBECONFIG", "").split(os.pathsep) if path]
    return [os.path.expanduser(path) for path in paths or ["~/.kube/config"]]


def find_kubeconfigs() -> str:
    """Return the paths of the existing kubeconfigs joined by ``:``, or an empty string."""
    return os.pathsep.join(path for path in _list_candidate_paths() if os.path.exists(path))


def _find_current_context(paths: str) -> tuple[str, str | None]:
    """Return the paths of the non-empty files and the current context.

    Like kubectl, take the context from the first file that has one. The library would take the last, and
    reject an empty file. Reading each file here also catches a wrong encoding or a huge file before the
    library sees it.
    """
    non_empty_paths: list[str] = []
    context: str | None = None
    for path in paths.split(os.pathsep):
        if S_ISFIFO(os.stat(path).st_mode):
            raise ConfigError(
                f"The kubeconfig {path} is a pipe, but it has to be read more than once.",
                "Write the kubeconfig to a file with mode 0600, and use that file.",
            )
        try:
            text = read_bytes(Path(path), MAX_KUBECONFIG_BYTES).decode()
            document = safe_load(text)
        except UnicodeDecodeError as exc:
            raise ConfigError(
                f"The kubeconfig {path} is not saved as UTF-8.",
                "Save the kubeconfig as UTF-8, which kubectl also requires.",
            ) from exc
        except MarkedYAMLError as exc:
            line = f"line {exc.problem_mark.line + 1}: " if exc.problem_mark else ""
            # A long string that the parser quotes may be a token.
            problem = re.sub(r"'[^' ]{16,}'", "…", exc.problem or "it cannot be read")
            artifact = describe_paste_artifact(text)
            raise ConfigError(
                f"The kubeconfig {path} is not valid YAML: {line}{sanitize(problem, 200)}.",
                f"Correct the kubeconfig. {artifact}"
                if artifact
                else "Correct the kubeconfig, or replace it.",
            ) from exc
        if document is None:
            continue
        non_empty_paths.append(path)
        if context is None and isinstance(document, dict) and document.get("current-context"):
            context = str(document["current-context"])
    if not non_empty_paths:
        raise ConfigError(f"The kubeconfig {paths} is empty.", "Log in again: oc login")
    return os.pathsep.join(non_empty_paths), context


def _assume_utc(moment: datetime) -> datetime:
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)
