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
from urllib.parse import quote, unquote, urlsplit

from kubernetes import config
from kubernetes.client.rest import should_bypass_proxies
from kubernetes.config import kube_config
from urllib3 import make_headers
from urllib3.util import parse_url
from yaml import MarkedYAMLError, safe_load

from etcdtui.config.text_files import LARGEST_KUBECONFIG, read_bytes, strange_sign
from etcdtui.errors import AuthFailed, ConfigError
from etcdtui.remote.kubernetes import kubectl_rules
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from etcdtui.text import clean, listed

Stamps = tuple[tuple[int, int] | None, ...]
"""The mtime (ns) and size in bytes of each kubeconfig, or None for a missing file."""

_LOADING = threading.Lock()
"""The library shares its temporary certificate files between threads before it has written them."""

_PROXIES = ("http", "https", "socks5", "socks5h")
_IMPERSONATE = {"as": "Impersonate-User", "as-uid": "Impersonate-Uid"}
_IN_CLUSTER = "the service account of this pod"
_NAMESPACE = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"
# these take precedence over the login program
_BEFORE_EXEC = ("auth-provider", "token", "tokenFile")


def load(settings: Any, kubeconfig: str | None, context: str | None, program: LoginProgram) -> str:
    """Fill in the Kubernetes library's ``settings``, and return the source of the credentials.

    Raises ConfigError or AuthFailed.
    """
    if kubeconfig and not os.path.exists(os.path.expanduser(kubeconfig)):
        raise ConfigError(f"There is no kubeconfig {kubeconfig}.")
    paths = os.path.expanduser(kubeconfig) if kubeconfig else found()
    if not paths:
        try:
            config.load_incluster_config(client_configuration=settings)
        except config.ConfigException as exc:
            raise ConfigError(
                "There is no kubeconfig (KUBECONFIG or ~/.kube/config), and etcdtui is not running in a pod.",
                "Log in with oc login, or set kubeconfig in the configuration.",
            ) from exc
        settings.namespace = Path(_NAMESPACE).read_text(encoding="utf-8").strip()
        _choose_proxy(settings)
        return _IN_CLUSTER
    paths, named = _current(paths)
    chosen = context or named
    if not chosen:
        raise ConfigError(
            f"The kubeconfig {paths} has no current context.",
            "Choose one with oc config use-context NAME, or set context in the configuration.",
        )
    merged: Any = kube_config.KubeConfigMerger(paths).config
    known = [str(item["name"]) for item in merged["contexts"].value]
    if chosen not in known:
        raise ConfigError(f"The kubeconfig {paths} has no context {chosen!r}.", f"It has: {listed(known)}.")
    active = merged["contexts"].get_with_name(chosen)["context"]
    cluster = merged["clusters"].get_with_name(active["cluster"])["cluster"]
    entry = merged["users"].get_with_name(active.safe_get("user"), safe=True)
    user = entry["user"] if entry and entry.safe_get("user") else None
    kubectl_rules.apply(cluster, user)
    expires = _log_in(cluster, user, program)
    loader = kube_config.KubeConfigLoader(merged, active_context=chosen, config_base_path=None)
    with _LOADING:
        loader.load_and_set(settings)
    _check_server(settings.host, paths)
    _choose_proxy(settings)
    settings.impersonation = _impersonation(user)
    settings.namespace = str(active.safe_get("namespace") or "")
    expires = expires or getattr(loader, "expiry", None)

    def check(_: Any) -> None:
        # The library would log in again during a request, but only ``load_settings`` may do that.
        if isinstance(expires, datetime) and _aware(expires) <= datetime.now(UTC):
            raise AuthFailed(f"The login of {paths} has expired.", "Log in again.")

    settings.refresh_api_key_hook = check
    return paths


def impersonation(settings: Any) -> list[tuple[str, str]]:
    """Return the impersonation headers for each request. A header may occur several times."""
    return getattr(settings, "impersonation", [])


def _impersonation(user: Any) -> list[tuple[str, str]]:
    given = user.value if user is not None and isinstance(user.value, dict) else {}
    headers = [(header, str(given[key])) for key, header in _IMPERSONATE.items() if given.get(key)]
    headers += [("Impersonate-Group", str(group)) for group in given.get("as-groups") or ()]
    for name, values in (given.get("as-user-extra") or {}).items():
        headers += [(f"Impersonate-Extra-{quote(str(name), safe='')}", str(value)) for value in values]
    if headers and not given.get("as"):
        raise ConfigError(
            "The kubeconfig impersonates groups without naming a user.", 'Add "as" to its user.'
        )
    return headers


def _check_server(url: str, paths: str) -> None:
    try:
        wrong = not urlsplit(url).hostname or urlsplit(url).port == 0
    except ValueError:
        wrong = True
    if wrong:
        raise ConfigError(
            f"The kubeconfig {paths} has an invalid server address: {clean(url, 200)!r}.",
            "Write it as https://HOST:6443, or log in again: oc login",
        )


def _choose_proxy(settings: Any) -> None:
    """Use the proxy from the kubeconfig or the environment, unless the server bypasses it."""
    bypassed = should_bypass_proxies(settings.host, settings.no_proxy or "")
    settings.proxy = None if bypassed else _proxy(settings.proxy)
    settings.proxy_headers = _proxy_login(settings.proxy)


def _proxy(url: str | None) -> str | None:
    """Return the proxy URL for urllib3.

    As in kubectl, a URL without a scheme means http, and a SOCKS proxy resolves host names itself, because it
    may be the only one that can.
    """
    if not url:
        return None
    scheme, mark, rest = url.strip().partition("://")
    if not mark:
        scheme, rest = "http", scheme
    if scheme.lower() not in _PROXIES:
        raise ConfigError(
            f"The API's proxy {clean(scheme, 20)}://… has an unsupported scheme.",
            "Use http or socks5.",
        )
    kind = "socks5h" if scheme.lower() == "socks5" else scheme.lower()
    chosen = f"{kind}://{rest}"
    try:
        wrong = not urlsplit(chosen).hostname or urlsplit(chosen).port == 0 or not parse_url(chosen).host
    except ValueError:  # the message may contain a password
        wrong = True
    if wrong:
        raise ConfigError(
            "The API's proxy cannot be used: its host or port is invalid.",
            "Write it as http://HOST:PORT in proxy-url of the kubeconfig, or in HTTPS_PROXY.",
        )
    return chosen


def _proxy_login(url: str | None) -> Any:
    """Return the header for the credentials in a proxy URL, which urllib3 ignores, or None."""
    parts = urlsplit(url or "")
    if parts.username is None or parts.scheme.startswith("socks"):
        return None
    words = f"{unquote(parts.username)}:{unquote(parts.password or '')}"
    return make_headers(proxy_basic_auth=words.encode().decode("latin-1"))  # it encodes as Latin-1


def _log_in(cluster: Any, user: Any, program: LoginProgram) -> datetime | None:
    """Run the login program, put its credentials into the user's settings, and return their expiry."""
    if user is None or "exec" not in user or any(key in user for key in _BEFORE_EXEC):
        return None
    folder = os.path.dirname(os.path.abspath(user.path)) if user.path else ""
    got = program.run(user.value.pop("exec"), cluster.value, folder)
    if got.token:
        user.value["token"] = got.token
    if got.certificate:
        for key, text in (("client-certificate-data", got.certificate), ("client-key-data", got.key)):
            user.value[key] = base64.b64encode(text.encode()).decode()
    with contextlib.suppress(ValueError):
        return datetime.fromisoformat(got.expires)
    return None


def stamps(kubeconfig: str | None) -> Stamps:
    """Return the mtime (ns) and size of each kubeconfig, or None for a missing file."""
    seen: list[tuple[int, int] | None] = []
    for path in [os.path.expanduser(kubeconfig)] if kubeconfig else _listed():
        try:
            stat = os.stat(path)
            seen.append((stat.st_mtime_ns, stat.st_size))
        except OSError:
            seen.append(None)
    return tuple(seen)


def _listed() -> list[str]:
    """List the possible paths of the kubeconfig, whether or not they exist."""
    paths = [p for p in os.environ.get("KUBECONFIG", "").split(os.pathsep) if p]
    return [os.path.expanduser(p) for p in paths or ["~/.kube/config"]]


def found() -> str:
    """Return the paths of the existing kubeconfigs joined by ``:``, or an empty string."""
    return os.pathsep.join(p for p in _listed() if os.path.exists(p))


def _current(paths: str) -> tuple[str, str | None]:
    """Return the paths of the non-empty files and the current context.

    Like kubectl, take the context from the first file that has one. The library would take the last, and
    reject an empty file. Reading each file here also catches a wrong encoding or a huge file before the
    library sees it.
    """
    readable: list[str] = []
    context: str | None = None
    for path in paths.split(os.pathsep):
        if S_ISFIFO(os.stat(path).st_mode):
            raise ConfigError(
                f"The kubeconfig {path} is a pipe, but it has to be read more than once.",
                "Write it to a file with mode 0600, and use that file.",
            )
        try:
            text = read_bytes(Path(path), LARGEST_KUBECONFIG).decode()
            raw = safe_load(text)
        except UnicodeDecodeError as exc:
            raise ConfigError(
                f"The kubeconfig {path} is not saved as UTF-8.",
                "Save it as UTF-8, which kubectl also requires.",
            ) from exc
        except MarkedYAMLError as exc:
            line = f"line {exc.problem_mark.line + 1}: " if exc.problem_mark else ""
            # A long string that the parser quotes may be a token.
            problem = re.sub(r"'[^' ]{16,}'", "…", exc.problem or "it cannot be read")
            raise ConfigError(
                f"The kubeconfig {path} is not valid YAML: {line}{clean(problem, 200)}.",
                strange_sign(text) or "Correct that line, or log in again: oc login",
            ) from exc
        if raw is None:
            continue
        readable.append(path)
        if context is None and isinstance(raw, dict) and raw.get("current-context"):
            context = str(raw["current-context"])
    if not readable:
        raise ConfigError(f"The kubeconfig {paths} is empty.", "Log in again: oc login")
    return os.pathsep.join(readable), context


def _aware(moment: datetime) -> datetime:
    return moment if moment.tzinfo else moment.replace(tzinfo=UTC)
