"""Writes a command so that every common login shell reads the same arguments.

sshd passes a command as one string to the account's shell, which may be sh, bash, zsh, tcsh or fish.
"""

import re
from collections.abc import Sequence
from functools import lru_cache

# zsh and tcsh expand a leading =, and fish a leading %.
_PLAIN_WORD_PATTERN = re.compile(r"[\w@+:,./-][\w@+:,./=%-]*", re.ASCII)
# Within single quotes, tcsh still expands ! and fish still reads \ as an escape.
_ESCAPED_PATTERN = re.compile(r"['!\\]")


def format_command(argv: Sequence[str]) -> str:
    """Return a single line that runs ``argv``."""
    if any("\n" in arg for arg in argv):
        argv = _pass_lines_separately(argv)
    return " ".join(map(_quote, argv))


def _pass_lines_separately(argv: Sequence[str]) -> list[str]:
    """Return a command without newlines that is replaced by ``argv``.

    No way to quote a newline works in both tcsh and sh, so sh joins the lines again. Its default IFS ends
    with a newline.
    """
    lines: list[str] = []
    words: list[str] = []
    for arg in argv:
        first = len(lines) + 1
        lines += arg.split("\n")
        words.append('"' + "$NL".join(f"${{{number}}}" for number in range(first, len(lines) + 1)) + '"')
    return ["sh", "-c", f"NL=${{IFS#??}}; exec {' '.join(words)}", "sh", *lines]


@lru_cache(maxsize=2048)  # the scripts have hundreds of lines, and are sent again and again
def _quote(arg: str) -> str:
    if _PLAIN_WORD_PATTERN.fullmatch(arg):
        return arg
    return "'" + _ESCAPED_PATTERN.sub(r"'\\\g<0>'", arg) + "'"
