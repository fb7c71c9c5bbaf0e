"""The hint style of the running front end, for code outside the model.

The style is set for the whole process, like a locale. Messages that use it must therefore be built in
functions, never at import time. The model takes the style from its view or from a parameter instead.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from etcdtui.guidance.hints import DASHBOARD_HINTS, HintStyle, ReadKey
from etcdtui.guidance.write_keys import WriteKey

_style = DASHBOARD_HINTS


@contextmanager
def use_hint_style(
    cluster_options: Sequence[str] | None, dashboard_options: Sequence[str] = ()
) -> Iterator[None]:
    """Set the style of hints inside the block.

    With ``cluster_options``, the options that selected the cluster, hints are commands. With None, they are
    keys.
    """
    global _style
    previous = _style
    _style = HintStyle(None if cluster_options is None else tuple(cluster_options), tuple(dashboard_options))
    try:
        yield
    finally:
        _style = previous


def get_hint_style() -> HintStyle:
    """Return the current style. The functions below are shorthands for its most common methods."""
    return _style


def choose_wording(dashboard: str, command_line: str) -> str:
    return _style.choose_wording(dashboard, command_line)


def format_cli_command(subcommand: str = "", *arguments: str) -> str:
    return _style.format_cli_command(subcommand, *arguments)


def format_help_command(page: str) -> str:
    return _style.format_help_command(page)


def format_key_hint(key: str, command: str) -> str:
    return _style.format_key_hint(key, command)


def format_download_hint() -> str:
    return choose_wording("in :backups, press Enter, then b", format_cli_command("fetch", "STAMP"))


def format_key(key: ReadKey | WriteKey) -> str:
    return _style.format_key(key)


def format_diagnosis_hint(row: str, *node: str) -> str:
    return _style.format_diagnosis_hint(row, *node)
