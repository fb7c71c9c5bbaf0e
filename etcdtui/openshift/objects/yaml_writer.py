"""Writes JSON values as YAML, in the layout of ``oc``. No I/O."""

import re
from typing import Any, Final

import yaml

# Go parses more words as booleans or numbers than PyYAML does. It removes underscores first.
_GO_NON_STRING_PATTERN: Final = re.compile(
    r"[yn]|[-+]?(0[box][-+]?[\da-f]*|[\d.]+(e[-+]?\d+)?)", re.IGNORECASE
)


class _Dumper(yaml.CSafeDumper):
    def ignore_aliases(self, data: Any) -> bool:
        return True

    def represent_text(self, text: str) -> yaml.ScalarNode:
        style = None
        if "\n" in text:
            style = "|"
        elif _GO_NON_STRING_PATTERN.fullmatch(text.replace("_", "")):
            style = '"'
        return self.represent_scalar("tag:yaml.org,2002:str", text, style)


_Dumper.add_representer(str, _Dumper.represent_text)


def dump_yaml(body: dict[str, Any]) -> str:
    """Format as YAML with sorted keys. All but printable ASCII is escaped, so no character is invisible."""
    return yaml.dump(body, Dumper=_Dumper, width=-1)
