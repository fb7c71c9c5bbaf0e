"""Reads and writes YAML."""

# The types for PyYAML are a separate package that need not be installed.
# mypy: disable-error-code="import-untyped"

from typing import Any

import yaml


def parse_yaml(text: str) -> Any:
    """Parse ``text``. Raises ValueError if it is not valid YAML."""
    try:
        return yaml.load(text, Loader=yaml.CSafeLoader)
    except yaml.YAMLError as exc:
        raise ValueError(f"not valid YAML: {exc}") from exc


def format_yaml(document: Any) -> str:
    """Return ``document`` as block-style YAML in which multi-line strings stay readable."""
    return str(
        yaml.dump(document, Dumper=_BlockStringDumper, sort_keys=False, default_flow_style=False, width=10000)
    )


class _BlockStringDumper(yaml.CSafeDumper):
    pass


def _represent_string(dumper: Any, value: str) -> Any:
    style = "|" if "\n" in value else None
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style=style)


_BlockStringDumper.add_representer(str, _represent_string)
