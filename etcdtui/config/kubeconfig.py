"""Finds, parses and merges kubeconfig files as kubectl does. No other code reads them."""

import copy
import os
import re
import stat
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.config.text_files import MAX_KUBECONFIG_BYTES, describe_paste_artifact, read_text
from etcdtui.errors import ConfigError
from etcdtui.text import describe_exception, sanitize

CHECK_HINT = Advice("Check the kubeconfig with:", ShellCommand("kubectl config view"))

_PATH_KEYS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
_BOOLEAN_KEYS = ("insecure-skip-tls-verify", "disable-compression")
_BOOLEANS = dict.fromkeys(("y", "yes", "true", "on"), True) | dict.fromkeys(
    ("n", "no", "false", "off"), False
)


@dataclass(frozen=True, slots=True)
class KubeconfigEntry:
    """A cluster, user or context. ``values`` has no empty ones, and its paths are absolute."""

    file: str
    values: dict[str, Any]


@dataclass(slots=True)
class Kubeconfig:
    """The merged entries by name. ``files`` lists the files that are not empty."""

    files: list[str] = field(default_factory=list)
    current_context: str = ""
    clusters: dict[str, KubeconfigEntry] = field(default_factory=dict)
    users: dict[str, KubeconfigEntry] = field(default_factory=dict)
    contexts: dict[str, KubeconfigEntry] = field(default_factory=dict)


def list_kubeconfig_files(kubeconfig: str | None) -> list[str]:
    """Return the given kubeconfig, or else the files that oc reads. The files need not exist."""
    # Only the variable is a list. The name of a file may contain a colon, as in api.example.com:6443.
    paths = [kubeconfig] if kubeconfig else os.environ.get("KUBECONFIG", "").split(os.pathsep)
    return [os.path.expanduser(path) for path in paths if path] or [os.path.expanduser("~/.kube/config")]


def read_kubeconfig(files: Sequence[str]) -> Kubeconfig:
    """Merge those of the files that exist. The first definition of anything wins. Raises ConfigError."""
    merged = Kubeconfig()
    for file in filter(os.path.exists, files):
        document = _read_document(file)
        if document is None:
            continue
        if not isinstance(document, dict):
            raise _make_structure_error(file, "it does not have the structure of a kubeconfig")
        merged.files.append(file)
        current_context = document.get("current-context") or ""
        if not isinstance(current_context, str):
            raise _make_structure_error(file, "its current-context is not a name")
        merged.current_context = merged.current_context or current_context
        for kind, entries in (
            ("cluster", merged.clusters),
            ("user", merged.users),
            ("context", merged.contexts),
        ):
            items = document.get(f"{kind}s") or []
            if not isinstance(items, list) or not all(isinstance(item, dict | None) for item in items):
                raise _make_structure_error(file, f"its {kind}s are not a list of named entries")
            for item in filter(None, items):
                entries.setdefault(str(item.get("name") or ""), _parse_entry(file, kind, item))
    return merged


def is_impersonating(kubeconfig: str | None, context: str | None) -> bool:
    """Return whether the context's user acts as somebody else. A kubeconfig that cannot be read does not."""
    return any(key.partition("-")[0] == "as" for key in map(str, _read_user(kubeconfig, context)))


def uses_token(kubeconfig: str | None, context: str | None) -> bool:
    """Return whether the context's user has a token, or a plugin that may give one, and no certificate."""
    keys = _read_user(kubeconfig, context).keys()
    has_certificate = bool(keys & {"client-certificate", "client-certificate-data"})
    return bool(keys & {"token", "tokenFile", "exec"}) and not has_certificate


def uses_session_token(kubeconfig: str | None, context: str | None) -> bool:
    """Return whether the context's user has a token from ``oc login``, which by default lasts for a day."""
    return str(_read_user(kubeconfig, context).get("token", "")).startswith("sha256~")


def parse_boolean(value: object) -> bool | None:
    """Return the meaning of a kubeconfig's value, which is read as text, or None if it is no boolean."""
    return _BOOLEANS.get(str(value).lower())


def _read_user(kubeconfig: str | None, context: str | None) -> dict[str, Any]:
    try:
        merged = read_kubeconfig(list_kubeconfig_files(kubeconfig))
    except ConfigError:
        return {}
    chosen = merged.contexts.get(context or merged.current_context)
    user = merged.users.get(str(chosen.values.get("user", ""))) if chosen else None
    return user.values if user else {}


def _read_document(file: str) -> Any:
    try:
        if stat.S_ISFIFO(os.stat(file).st_mode):
            raise ConfigError(
                f"The kubeconfig {file} is a pipe, but it has to be read more than once.",
                "Write the kubeconfig to a file with mode 0600, and use that file.",
            )
        text = read_text(Path(file), MAX_KUBECONFIG_BYTES)
    except OSError as exc:
        raise ConfigError(
            f"The kubeconfig {file} cannot be used: {describe_exception(exc)}.", CHECK_HINT
        ) from exc
    except UnicodeDecodeError:
        raise ConfigError(
            f"The kubeconfig {file} is not saved as UTF-8 or UTF-16.", "Save the kubeconfig as UTF-8."
        ) from None
    return _parse_document(file, text)


@lru_cache(maxsize=16)  # many clusters in clusters.toml may refer to the same file
def _parse_document(file: str, text: str) -> Any:
    import yaml  # slow, and not needed without a kubeconfig

    from etcdtui.config.kubeconfig_yaml import parse_first_document
    from etcdtui.openshift.yaml_loader import YamlLimitExceeded

    try:
        return parse_first_document(text)
    except YamlLimitExceeded as exc:
        raise _make_structure_error(file, str(exc)) from None
    except yaml.MarkedYAMLError as exc:
        # A long string that the parser quotes may be a token.
        problem = re.sub(r"'[^' ]{16,}'", "…", exc.problem or "it cannot be read")
        if exc.problem_mark:
            problem = f"line {exc.problem_mark.line + 1}: {problem}"
    except yaml.YAMLError:
        problem = "it contains control characters"
    except ValueError:
        problem = "a value that is tagged as binary is not text in base64"
    artifact = describe_paste_artifact(text)
    if not artifact and re.search(r"(?m)^ *\t", text) and not text.lstrip().startswith("{"):
        artifact = "Indent it with spaces instead of tabs."
    raise ConfigError(
        f"The kubeconfig {file} is not valid YAML: {sanitize(problem, 200)}.",
        f"Correct the kubeconfig. {artifact}" if artifact else "Correct the kubeconfig, or replace it.",
    )


def _parse_entry(file: str, kind: str, item: dict[str, Any]) -> KubeconfigEntry:
    subject = f"the {kind} {sanitize(str(item.get('name') or ''), 100)!r}"
    raw_values = item.get(kind) or {}
    if not isinstance(raw_values, dict):
        raise _make_structure_error(file, f"{subject} is not a mapping")
    # Some programs write every key. For kubectl, an empty value is the same as none.
    values = {key: copy.deepcopy(value) for key, value in raw_values.items() if value}
    for key in values.keys() & _PATH_KEYS:
        values[key] = os.path.join(os.path.dirname(os.path.abspath(file)), str(values[key]))
    for key in values.keys() & _BOOLEAN_KEYS:
        values[key] = parse_boolean(values[key])
        if values[key] is None:  # any text, even "false", would turn verification off
            raise _make_structure_error(file, f"{key} of {subject} must be true or false")
    return KubeconfigEntry(file, values)


def _make_structure_error(file: str, problem: str) -> ConfigError:
    return ConfigError(f"The kubeconfig {file} cannot be used: {problem}.", CHECK_HINT)
