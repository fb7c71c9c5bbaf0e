"""Shortens node names and the demo's local paths in sentences that may contain a command."""

from __future__ import annotations

import re
from collections.abc import Mapping

from etcdtui.ui.rendering.host_roots import abbreviate_lab_directory
from etcdtui.ui.rendering.long_names import replace_names

# From the first sign of something to type or to destroy, a sentence stays as it is.
# The signs are generous, because a false match only leaves a long name.
_VERBATIM = re.compile(
    r"""(
        (?: [“"`$] | :\ ?[a-z] | \ --?[a-z]
          | (?<![\w/.-]) (?: oc|kubectl|ssh|scp|sudo|etcdtui|etcd[cu]tl|mv|cp|rm
                          | (?i: run|type|power|reboot|delete|remove|\w*name[ds]?) ) \b
        )
        .*? (?: \.\ (?=[A-Z]) | $ )
    )""",
    re.VERBOSE | re.DOTALL,
)


def shorten_prose(text: str, short_names: Mapping[str, str]) -> str:
    if abbreviate_lab_directory(replace_names(text, short_names)) == text:
        return text  # the usual case, on every redraw
    parts = _VERBATIM.split(text)
    parts[::2] = [abbreviate_lab_directory(replace_names(part, short_names)) for part in parts[::2]]
    return "".join(parts)
