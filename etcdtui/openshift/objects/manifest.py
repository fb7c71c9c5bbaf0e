"""Turns an object into a manifest, without the fields that the server sets or its secrets. No I/O.

The API may accept a masked template, but not the objects that are made from it.
"""

import re
from collections import Counter
from copy import deepcopy
from typing import Any, Final

from etcdtui.redaction import is_secret_name

MASK: Final = "<masked>"  # not base64, so an API server rejects a Secret that contains it
_SERVER_METADATA: Final = (
    "uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
    "deletionGracePeriodSeconds", "managedFields", "selfLink",
)  # fmt: skip
SERVER_FIELDS: Final = frozenset({"status", *(f"metadata.{name}" for name in _SERVER_METADATA)})
_COPY_ANNOTATION_PATTERN: Final = re.compile(r"last-applied|original|token-secret\.value")
_PARAMETER_PATTERN: Final = re.compile(r"\$\{\{?(\w+)\}")  # ${NAME} or ${{NAME}} in a template
_WEBHOOKS: Final = ("github", "gitlab", "bitbucket", "generic")
# Where kinds other than Secret keep a secret. A list along the path stands for each of its items.
_SECRET_PATHS: Final = {
    "Route": ("spec.tls.key",),
    "OAuthClient": ("secret", "additionalSecrets"),
    "OAuthAccessToken": ("authorizeToken", "refreshToken"),
    "BuildConfig": tuple(f"spec.triggers.{hook}.secret" for hook in _WEBHOOKS),
    # Ignition files hold the pull secret, among others, in any of several encodings.
    "MachineConfig": (
        "spec.config.storage.files.contents.source",
        "spec.config.storage.files.contents.httpHeaders",
        "spec.config.storage.files.append",
        "spec.config.storage.luks.keyFile",
        "spec.config.passwd.users.passwordHash",
    ),
    "ControllerConfig": ("spec.internalRegistryPullSecret",),
    "Config": ("spec.httpSecret",),  # of the image registry
}
# Text that is a secret in any kind: a private key, a URL with a password such as the proxy's, and a password
# in embedded YAML such as a BMC's in install-config. A value that is wholly a variable only refers to one.
_VARIABLE: Final = r"\$(?:\(\w+\)|\{\w+\}|[A-Z_][A-Z0-9_]*)"
_SECRET_TEXT_PATTERN: Final = re.compile(
    r"PRIVATE KEY-----\s+[\w+/]"
    rf"|://[^\s/:@]*:(?!{_VARIABLE}@[^\s/@]*(?![^\s/]))[^\s/@]+@"
    rf"""|password: +(?!(["']?){_VARIABLE}\1[ \r]*(?:\n|\Z))["']?[^\s"']"""
)


def strip_server_fields(body: dict[str, Any]) -> dict[str, Any]:
    """Return a copy that ``oc apply -f`` accepts. Owner references and cluster IPs are kept."""
    manifest = deepcopy({name: value for name, value in body.items() if name != "status"})
    for name in _SERVER_METADATA:
        manifest.get("metadata", {}).pop(name, None)
    return manifest


def mask_secrets(body: dict[str, Any]) -> dict[str, Any]:
    """Return a copy that shows no secret, or the object itself if it has none.

    An API server rejects the copy if any of the object's own fields is masked.
    """
    kind = str(body.get("kind"))
    if kind == "CustomResourceDefinition":  # its descriptions have examples
        return body
    masked: dict[str, Any] = _mask_telling_values(body)
    if kind not in ("Secret", "Template", "TemplateInstance", *_SECRET_PATHS) and masked == body:
        return body
    if kind == "Secret":
        if values := masked.get("data"):
            masked["data"] = dict.fromkeys(values, MASK) if isinstance(values, dict) else MASK
        if values := masked.get("stringData"):
            masked["stringData"] = (
                {key: _make_text_mask() for key in values} if isinstance(values, dict) else MASK
            )
    for path in _SECRET_PATHS.get(kind, ()):
        _mask_path(masked, path.split("."))
    if kind == "Template":
        _mask_template(masked, body)
    if kind == "TemplateInstance" and isinstance(spec := masked.get("spec"), dict):
        _mask_template(spec.get("template"), body["spec"].get("template"))
    if kind == "Secret" or kind in _SECRET_PATHS or masked != body:
        _mask_copies_in_annotations(masked)
    return masked


def _mask_telling_values(value: Any) -> Any:
    """Return a copy without text that looks like a secret, or a variable that is named like one."""
    if isinstance(value, list):
        return [_mask_telling_values(item) for item in value]
    if not isinstance(value, dict):
        return _make_text_mask() if isinstance(value, str) and _SECRET_TEXT_PATTERN.search(value) else value
    masked = {key: _mask_telling_values(item) for key, item in value.items()}
    variables = masked.get("env")
    for variable in variables if isinstance(variables, list) else ():
        if isinstance(variable, dict) and is_secret_name(str(variable.get("name"))):
            _mask_path(variable, ["value"])
    return masked


def _mask_copies_in_annotations(body: dict[str, Any]) -> None:
    metadata = body.get("metadata")
    annotations = metadata.get("annotations") if isinstance(metadata, dict) else None
    if isinstance(annotations, dict):
        for name, value in annotations.items():
            # oc apply and similar tools keep a copy of the object here, including values that it no longer
            # has.
            if str(value).lstrip().startswith("{") or _COPY_ANNOTATION_PATTERN.search(name):
                annotations[name] = MASK


def _mask_template(template: Any, original: Any) -> None:
    """Mask the objects of an OpenShift template in place, and the parameters that fill their secrets."""
    if not isinstance(template, dict) or not isinstance(template.get("objects"), list):
        return
    objects = original["objects"]
    template["objects"] = [mask_secrets(item) if isinstance(item, dict) else item for item in objects]
    if template["objects"] == objects:
        return
    _mask_copies_in_annotations(template)
    secret_names = _count_parameter_uses(objects) - _count_parameter_uses(template["objects"])
    parameters = template.get("parameters")
    for parameter in parameters if isinstance(parameters, list) else ():
        if isinstance(parameter, dict) and str(parameter.get("name")) in secret_names:
            _mask_path(parameter, ["value"])


def _count_parameter_uses(objects: list[Any]) -> Counter[str]:
    return Counter(_PARAMETER_PATTERN.findall(str(objects)))


def _make_text_mask() -> dict[str, bool]:
    """Return the mask for a text field. It is no string, which an API server would accept as the secret."""
    return {"masked": True}


def _mask_path(value: Any, path: list[str]) -> None:
    """Mask the value at ``path`` in place, if it is set. A list on the way stands for each of its items."""
    if isinstance(value, list):
        for item in value:
            _mask_path(item, path)
    elif isinstance(value, dict) and value.get(path[0]):
        key, *rest = path
        if rest:
            _mask_path(value[key], rest)
        else:
            value[key] = _make_text_mask()
