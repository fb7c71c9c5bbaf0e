"""Parses the values that describe a server. No error quotes its value, which may be a misplaced password."""

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import SplitResult, urlsplit

from etcdtui.errors import ConfigError

DEFAULT_ROOT_DEVICE = "/dev/sda"

_TEXT_HINTS = (
    "deviceName",
    "hctl",
    "model",
    "vendor",
    "serialNumber",
    "wwn",
    "wwnWithExtension",
    "wwnVendorExtension",
)
_ADDRESS_EXAMPLE = "redfish-virtualmedia://HOST/redfish/v1/Systems/1"


def parse_bmc_address(text: str) -> str:
    """Raises ConfigError. The supported schemes depend on the release, so the API checks those."""
    address = text.strip()
    if "@" in address:
        raise ConfigError("The BMC address must not contain credentials.")
    url = _split_address(address)
    if url is None or not re.fullmatch(r"[!-~]+", address) or url.scheme in ("http", "https"):
        raise ConfigError(f"The BMC address must look like ipmi://HOST or {_ADDRESS_EXAMPLE}.")
    return address


def remove_url_credentials(text: str) -> str:
    return re.sub(r"(?<!\S)(\S*?://)?\S+@", r"\1", text)


def get_bmc_hostname(address: str) -> str:
    url = _split_address(address)
    return (url.hostname or "") if url else ""


def is_same_bmc(first_address: str, second_address: str) -> bool:
    """Return whether both may control one server. A chassis has a port or a path for each of its servers."""
    first, second = _split_address(first_address), _split_address(second_address)
    if first is None or second is None or first.hostname != second.hostname:
        return False
    ports = {None if url.port in (80, 443, 623) else url.port for url in (first, second)}
    paths = {url.path.strip("/").lower() for url in (first, second)} - {"", "redfish/v1"}
    return len(ports) == 1 and len(paths) <= 1


def _split_address(address: str) -> SplitResult | None:
    try:
        url = urlsplit(address if "://" in address else f"ipmi://{address}")
        return url if url.hostname and url.port != 0 else None
    except ValueError:
        return None


def parse_mac_address(text: str) -> str:
    """Return the address in the API's notation, from any usual one. Raises ConfigError."""
    digits = re.sub(r"[:.\s-]", "", text).lower()
    if not re.fullmatch(r"[0-9a-f]{12}", digits):
        raise ConfigError("The boot MAC must look like 52:54:00:ab:cd:ef.")
    return ":".join(re.findall("..", digits))


def parse_root_device(text: str) -> dict[str, Any]:
    """Parse a device path, or hints such as ``model=X, rotational=false``. Raises ConfigError."""
    if "=" not in text:
        text = f"deviceName={text}"
    hints: dict[str, Any] = {}
    for pair in re.split(r",\s*(?=\w+\s*=)", text):
        key, _, value = (part.strip() for part in pair.partition("="))
        if key in _TEXT_HINTS and value:
            hints[key] = value
        elif key == "minSizeGigabytes" and re.fullmatch(r"[0-9]{1,9}", value):
            hints[key] = int(value)
        elif key == "rotational" and value.lower() in ("true", "false"):
            hints[key] = value.lower() == "true"
        else:
            raise ConfigError("The root device must be a path, or a hint such as serialNumber=… or wwn=….")
    if not re.fullmatch(r"/dev/(disk/by-path/)?[^/\s]+", hints.get("deviceName", DEFAULT_ROOT_DEVICE)):
        raise ConfigError(
            "The root device must be /dev/NAME, /dev/disk/by-path/NAME or a hint such as wwn=…."
        )
    return hints


def format_root_device(hints: Mapping[str, Any]) -> str:
    if hints.keys() <= {"deviceName"}:
        return str(hints.get("deviceName") or DEFAULT_ROOT_DEVICE)
    return ", ".join(f"{key}={value}" for key, value in sorted(hints.items()))
