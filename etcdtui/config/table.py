"""Typed access to a table of clusters.toml. Errors name the file, the table, the key and what is expected.

msgspec is not used, because its errors neither name the file nor suggest the key that was meant.
"""

import difflib
import os
from collections.abc import Collection
from pathlib import Path
from typing import Any

from etcdtui.errors import ConfigError
from etcdtui.text import sanitize

# For counts, days and hours. A larger number is a typo, and would be beyond the range of dates.
MAX_NUMBER = 1_000_000


class ConfigTable:
    """A table of clusters.toml. ``header`` is its name in the file, such as ``[clusters.prod]``.

    The getters return None or an empty value if the key is missing, and raise ConfigError if it is invalid.
    """

    def __init__(self, values: Any, path: Path, header: str) -> None:
        if not isinstance(values, dict):
            raise ConfigError(f"{header} in {path} must be a table.")
        self.values: dict[str, Any] = values
        self.path = path
        self.header = header

    @property
    def location(self) -> str:
        """The table and the file, for error messages."""
        return f"{self.header} of {self.path}"

    def with_name(self, name: str) -> ConfigTable:
        """Return this table with ``name`` added to its header, so that errors identify the host or store."""
        return ConfigTable(self.values, self.path, f"{self.header} {name}")

    def get_table(self, key: str, header: str = "") -> ConfigTable:
        """Return a nested table."""
        return ConfigTable(self.values.get(key, {}), self.path, header or f"{key} in {self.header}")

    def reject_unknown_keys(self, keys: Collection[str]) -> None:
        """Raise ConfigError if the table has a key that is not in ``keys``."""
        for key in self.values:
            if key not in keys:
                raise ConfigError(
                    f"{self.path} has an unknown key {key!r} in {self.header}.",
                    suggest_choice(key, sorted(keys)),
                )

    def get_string(self, key: str) -> str | None:
        value = self.values.get(key)
        if value is not None and not isinstance(value, str):
            raise ConfigError(f"{key} in {self.location} must be a quoted string.")
        return value

    def get_choice(self, key: str, choices: Collection[str]) -> str:
        """Return one of ``choices``, ignoring case."""
        value = (self.get_string(key) or "").lower()
        if value and value not in choices:
            raise ConfigError(
                f"{key} = {value!r} in {self.location} is not one of {', '.join(choices)}.",
                suggest_choice(value, choices),
            )
        return value

    def get_path(self, key: str) -> str | None:
        """Return a path with ``~`` expanded."""
        value = self.get_string(key)
        return os.path.expanduser(value) if value else value

    def get_absolute_path(self, key: str) -> Path | None:
        """Return an absolute path with ``~`` expanded."""
        value = self.get_path(key)
        if value is None:
            return None
        if not os.path.isabs(value):
            raise ConfigError(f"{key} = {value!r} in {self.location} must be an absolute path.")
        return Path(value)

    def get_bool(self, key: str, *, default: bool = False) -> bool:
        value = self.values.get(key, default)
        if not isinstance(value, bool):
            raise ConfigError(f"{key} in {self.location} must be true or false.")
        return value

    def get_port(self, key: str) -> int | None:
        return parse_port(self.values[key], f"{key} in {self.location}") if key in self.values else None

    def get_number(self, key: str, *, integer: bool) -> float | None:
        """Return a number from 0 to MAX_NUMBER."""
        value = self.values.get(key)
        if value is None:
            return None
        has_valid_type = isinstance(value, int if integer else int | float)
        if isinstance(value, bool) or not has_valid_type or not 0 <= value <= MAX_NUMBER:
            kind = "whole number" if integer else "number"
            raise ConfigError(
                f"{key} = {_format_value(value)} in {self.location} must be a {kind} from 0 to {MAX_NUMBER}."
            )
        return float(value)

    def get_string_list(self, key: str, example: str) -> tuple[str, ...]:
        value = self.values.get(key, [])
        if not isinstance(value, list) or not all(isinstance(text, str) for text in value):
            raise ConfigError(f"{key} in {self.location} must be a list of strings, like {example}.")
        return tuple(value)


def reject_nul_characters(value: Any, path: Path, location: str = "the file") -> None:
    """Raise ConfigError for NUL characters, which TOML allows but system calls do not."""
    if isinstance(value, dict):
        for key, child in value.items():
            reject_nul_characters(key, path, f"a name in {location}")
            child_location = key if location == "the file" else f"{location}.{key}"
            reject_nul_characters(child, path, child_location)
    elif isinstance(value, list):
        for child in value:
            reject_nul_characters(child, path, location)
    elif isinstance(value, str) and "\0" in value:
        raise ConfigError(
            f"There is a NUL character in {location} of {path}.", "Remove it (\\u0000 in TOML)."
        )


def parse_port(value: Any, location: str) -> int:
    """Parse a port from a number or a string. Raises ConfigError."""
    try:
        port = int(value) if isinstance(value, int | str) else 0
    except ValueError:
        port = 0
    if isinstance(value, bool) or not 0 < port < 65536:
        raise ConfigError(
            f"{_format_value(value)} is not a valid port ({location}).", "Use a number from 1 to 65535."
        )
    return port


def suggest_choice(word: str, choices: Collection[str]) -> str:
    """Return a hint for a mistyped word: the closest choice, or else all of them."""
    matches = difflib.get_close_matches(word, choices, n=1)
    return f"Did you mean {matches[0]!r}?" if matches else f"Choose from: {', '.join(choices)}."


def _format_value(value: Any) -> str:
    """Format an invalid value for an error message, shortening it if necessary."""
    try:
        return sanitize(repr(value), 60)
    except ValueError:  # Python does not print integers of more than 4300 digits
        return "a number with thousands of digits"
