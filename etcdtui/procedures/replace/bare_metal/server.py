"""The user's choice of the server that takes a node's place."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.bare_metal import fields
from etcdtui.openshift.bare_metal.manifest_file import HostManifest, parse_manifest

MAX_MANIFEST_BYTES = 1024 * 1024


@dataclass(frozen=True, slots=True)
class ServerChoice:
    """A ``spare`` BareMetalHost, a ``manifest``, or the values that differ from those of the old host.

    Without any of them, it is the same server. It holds credentials, so it is never part of a decision.
    """

    bmc_address: str = ""
    username: str = field(default="", repr=False)
    password: str = field(default="", repr=False)
    boot_mac: str = ""
    root_device: str = ""
    verifies_certificate: bool | None = None  # that of the BMC
    manifest: HostManifest | None = None
    spare: str = ""


@dataclass(frozen=True, slots=True)
class ServerOptions:
    """What can be chosen for a node."""

    node: str
    defaults: ServerChoice = ServerChoice()  # never with credentials
    same_server: str = ""  # its description, or "" if it cannot be chosen
    has_credentials: bool = False  # those of the old host are used unless others are given
    spares: Mapping[str, str] = field(default_factory=dict)  # descriptions by name
    warning: str = ""


class ServerRequired(NotAllowed):
    """Planning needs a ``ServerChoice``, or another one than it was given."""

    def __init__(self, message: str, options: ServerOptions) -> None:
        choices = ["the same server"] if options.same_server else []
        if options.spares:
            choices.append(f"a spare host ({', '.join(options.spares)})")
        hint = f"Choose {', '.join((*choices, 'a new server'))} or a BareMetalHost manifest."
        super().__init__(message, hint, code=Refusal.SERVER_REQUIRED)
        self.options = options
        self.is_for_further_node = False  # of several that are replaced together


def find_field_errors(choice: ServerChoice, options: ServerOptions) -> dict[str, str]:
    """Return a message for each invalid or missing value of a new server, by the name of its field."""
    errors = {}
    for name, parse in (
        ("bmc_address", fields.parse_bmc_address),
        ("boot_mac", fields.parse_mac_address),
        ("root_device", fields.parse_root_device),
    ):
        try:
            parse(getattr(choice, name) or getattr(options.defaults, name))
        except ConfigError as exc:
            errors[name] = exc.message
    if choice.username or choice.password or not options.has_credentials:
        for name in ("username", "password"):
            if not getattr(choice, name).strip():
                errors[name] = f"The BMC's {name} is missing."
    return errors


def read_manifest(path: str | Path) -> ServerChoice:
    """Read a file with a BareMetalHost, and with those of its Secrets that the cluster lacks.

    Raises ConfigError.
    """
    try:
        with Path(path).expanduser().open("rb") as file:
            content = file.read(MAX_MANIFEST_BYTES + 1)
        if len(content) > MAX_MANIFEST_BYTES:
            raise ConfigError("It is too large for a manifest.")
        return ServerChoice(manifest=parse_manifest(content))
    except (OSError, RuntimeError, ValueError) as exc:
        reason = getattr(exc, "strerror", "") or "the path is invalid"
        raise ConfigError(f"Cannot read {path}: {reason}.", "Check the path.") from exc
    except ConfigError as exc:
        raise ConfigError(f"Cannot use {path}. {exc.message}") from None
