"""Typed access to a table of clusters.toml. Errors name the file, the table, the key and what is expected."""

from __future__ import annotations

import difflib
import os
from collections.abc import Collection
from pathlib import Path
from typing import Any

from etcdtui.errors import ConfigError
from etcdtui.text import clean

# For counts, days and hours. A larger number is a typo, and would be beyond the range of dates.
MOST = 1_000_000


class Table:
    """A table of clusters.toml. ``header`` is its name in the file, such as ``[clusters.prod]``.

    The getters return None or an empty value if the key is missing, and raise ConfigError if it is invalid.
    """

    def __init__(self, values: Any, path: Path, where: str) -> None:
        if not isinstance(values, dict):
            raise ConfigError(f"{where} in {path} must be a table.")
        self.values: dict[str, Any] = values
        self.path, self.where = path, where

    @property
    def place(self) -> str:
        """The table and the file, for error messages."""
        return f"{self.where} of {self.path}"

    def named(self, name: str) -> Table:
        """Return this table with ``name`` added to its header, so that errors identify the host or store."""
        return Table(self.values, self.path, f"{self.where} {name}")

    def table(self, key: str, where: str = "") -> Table:
        """Return a nested table."""
        return Table(self.values.get(key, {}), self.path, where or f"{key} in {self.where}")

    def allow(self, keys: Collection[str]) -> None:
        """Raise ConfigError if the table has a key that is not in ``keys``."""
        for key in self.values:
            if key not in keys:
                raise ConfigError(
                    f"{self.path} has an unknown key {key!r} in {self.where}.", nearest(key, sorted(keys))
                )

    def text(self, key: str) -> str | None:
        value = self.values.get(key)
        if value is not None and not isinstance(value, str):
            raise ConfigError(f"{key} in {self.place} must be a quoted string.")
        return value

    def word(self, key: str, words: Collection[str]) -> str:
        """Return one of ``choices``, ignoring case."""
        value = (self.text(key) or "").lower()
        if value and value not in words:
            raise ConfigError(
                f"{key} = {value!r} in {self.place} is not one of {', '.join(words)}.", nearest(value, words)
            )
        return value

    def file(self, key: str) -> str | None:
        """Return a path with ``~`` expanded."""
        value = self.text(key)
        return os.path.expanduser(value) if value else value

    def absolute(self, key: str) -> Path | None:
        """Return an absolute path with ``~`` expanded."""
        value = self.file(key)
        if value is None:
            return None
        if not os.path.isabs(value):
            raise ConfigError(f"{key} = {value!r} in {self.place} must be an absolute path.")
        return Path(value)

    def flag(self, key: str) -> bool:
        value = self.values.get(key, False)
        if not isinstance(value, bool):
            raise ConfigError(f"{key} in {self.place} must be true or false.")
        return value

    def port(self, key: str) -> int | None:
        return port_of(self.values[key], f"{key} in {self.place}") if key in self.values else None

    def number(self, key: str, *, whole: bool) -> float | None:
        """Return a number from 0 to MAX_NUMBER."""
        value = self.values.get(key)
        if value is None:
            return None
        right = isinstance(value, int if whole else int | float)
        if isinstance(value, bool) or not right or not 0 <= value <= MOST:
            kind = "whole number" if whole else "number"
            raise ConfigError(f"{key} = {_shown(value)} in {self.place} must be a {kind} from 0 to {MOST}.")
        return float(value)

    def texts(self, key: str, example: str) -> tuple[str, ...]:
        value = self.values.get(key, [])
        if not isinstance(value, list) or not all(isinstance(text, str) for text in value):
            raise ConfigError(f"{key} in {self.place} must be a list of strings, like {example}.")
        return tuple(value)


def no_nul(value: Any, path: Path, where: str = "the file") -> None:
    """Raise ConfigError for NUL characters, which TOML allows but system calls do not."""
    if isinstance(value, dict):
        for key, below in value.items():
            no_nul(key, path, f"a name in {where}")
            no_nul(below, path, f"{where}.{key}" if where != "the file" else key)
    elif isinstance(value, list):
        for below in value:
            no_nul(below, path, where)
    elif isinstance(value, str) and "\0" in value:
        raise ConfigError(f"There is a NUL character in {where} of {path}.", "Remove it (\\u0000 in TOML).")


def port_of(value: Any, where: str) -> int:
    """Parse a port from a number or a string. Raises ConfigError."""
    try:
        port = int(value) if isinstance(value, int | str) else 0
    except ValueError:
        port = 0
    if isinstance(value, bool) or not 0 < port < 65536:
        raise ConfigError(f"{_shown(value)} is not a valid port ({where}).", "Use a number from 1 to 65535.")
    return port


def nearest(word: str, words: Collection[str]) -> str:
    """Return a hint for a mistyped word: the closest choice, or else all of them."""
    close = difflib.get_close_matches(word, words, n=1)
    return f"Did you mean {close[0]!r}?" if close else f"Choose from: {', '.join(words)}."


def _shown(value: Any) -> str:
    """Format an invalid value for an error message, shortening it if necessary."""
    try:
        return clean(repr(value), 60)
    except ValueError:  # Python does not print integers of more than 4300 digits
        return "a number with thousands of digits"
