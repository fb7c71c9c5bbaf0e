"""An object as a manifest: without what the server sets, without its secrets, as YAML. Pure."""

from __future__ import annotations

import re
from copy import deepcopy
from typing import Any, Final

import yaml

MASK: Final = "<masked>"  # no base64, so an API server refuses a Secret with it
_SERVER_FIELDS: Final = (
    "uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
    "deletionGracePeriodSeconds", "managedFields", "selfLink",
)  # fmt: skip
_NO_TEXT_IN_GO: Final = re.compile(r"[yn]|[-+]?(0[box][\da-f_]+|[\d_.]+(e[-+]?\d+)?)", re.IGNORECASE)
_COPIES: Final = re.compile(r"last-applied|original|token-secret\.value")
_WEBHOOKS: Final = ("github", "gitlab", "bitbucket", "generic")
# Where other kinds than Secret keep one. A list on the way stands for each of its items.
_SECRET_PATHS: Final = {
    "Route": ("spec.tls.key",),
    "OAuthClient": ("secret", "additionalSecrets"),
    "OAuthAccessToken": ("authorizeToken", "refreshToken"),
    "BuildConfig": tuple(f"spec.triggers.{hook}.secret" for hook in _WEBHOOKS),
}


def strip_server_fields(body: dict[str, Any]) -> dict[str, Any]:
    """A copy that ``oc apply -f`` accepts. Owners and cluster IPs stay."""
    manifest = deepcopy({name: value for name, value in body.items() if name != "status"})
    for name in _SERVER_FIELDS:
        manifest.get("metadata", {}).pop(name, None)
    return manifest


def mask_secrets(body: dict[str, Any]) -> dict[str, Any]:
    """A copy that shows no secret. An API server refuses it if a field of its own is masked."""
    masked, kind = deepcopy(body), str(body.get("kind"))
    if kind == "Secret":
        for part in ("data", "stringData"):
            if values := masked.get(part):
                masked[part] = dict.fromkeys(values, MASK) if isinstance(values, dict) else MASK
    for path in _SECRET_PATHS.get(kind, ()):
        _mask_path(masked, path.split("."))
    if kind == "Template" and isinstance(objects := masked.get("objects"), list):
        masked["objects"] = [mask_secrets(one) if isinstance(one, dict) else one for one in objects]
    metadata = masked.get("metadata")
    annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
    if isinstance(annotations, dict) and (kind == "Secret" or kind in _SECRET_PATHS or masked != body):
        for name, value in annotations.items():
            # oc apply and its like keep a copy of the object here, also of values that it no longer has.
            if str(value).lstrip().startswith("{") or _COPIES.search(name):
                annotations[name] = MASK
    return masked


def _mask_path(value: Any, path: list[str]) -> None:
    if isinstance(value, list):
        for each in value:
            _mask_path(each, path)
    elif isinstance(value, dict) and value.get(path[0]):
        if path[1:]:
            _mask_path(value[path[0]], path[1:])
        else:
            value[path[0]] = {"masked": True}  # any text would be accepted as the secret


def _represent_text(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    # Go reads more words as booleans or numbers than PyYAML does. A block would lose other line breaks.
    quoted = _NO_TEXT_IN_GO.fullmatch(text) or any(sign in text for sign in "\x85\u2028\u2029")
    style = '"' if quoted else "|" if "\n" in text else None
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style)


# libyaml is many times faster, but not in every build of PyYAML.
class _Dumper(getattr(yaml, "CSafeDumper", yaml.SafeDumper)):  # type: ignore[misc]
    def ignore_aliases(self, data: Any) -> bool:
        return True


_Dumper.add_representer(str, _represent_text)


def dump_yaml(body: dict[str, Any]) -> str:
    """With sorted keys, as ``oc`` prints it. Control characters are escaped."""
    return yaml.dump(body, Dumper=_Dumper, allow_unicode=True, width=1 << 30)
