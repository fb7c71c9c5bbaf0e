"""Shortens node names and the demo's local paths in sentences that may contain a command."""

from __future__ import annotations

import re
from collections.abc import Mapping

from etcdtui.ui.rendering.host_roots import abbreviate_lab_directory
from etcdtui.ui.rendering.long_names import replace_names

# A sentence with any sign of something to type or to destroy stays as it is: in a console, the prefix tells
# clusters apart. The signs are generous, because a false match only leaves a long name.
_VERBATIM_SIGN = re.compile(
    r"""[“"`$] | :\ ?[a-z] | \ --?[a-z]
      | (?<![\w/.-]) (?: oc|kubectl|ssh|scp|sudo|etcdtui|etcd[cu]tl|mv|cp|rm ) \b
      | \b (?i: run|type|off|\w*name[ds]?
              | (?:power|reboot|restart|stop|delet|remov|drain|eras|wip|rebuil|reinstall)\w* ) \b""",
    re.VERBOSE,
)
_SENTENCE_START = re.compile(r"(?<=\. )(?=[A-Z])")


def shorten_prose(text: str, short_names: Mapping[str, str]) -> str:
    def shorten(part: str) -> str:
        return abbreviate_lab_directory(replace_names(part, short_names))

    if shorten(text) == text:
        return text  # the usual case, on every redraw
    sentences = _SENTENCE_START.split(text)
    return "".join(
        sentence if _VERBATIM_SIGN.search(sentence) else shorten(sentence) for sentence in sentences
    )
