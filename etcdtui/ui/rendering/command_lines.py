"""Breaks a long command into lines that a shell joins again."""

import re

from rich.cells import cell_len

_CONTINUATION = " \\"
_SHELL_WORD = re.compile(r"""#.*|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|[^ ])+""")


def break_command(command: str, width: int) -> list[str]:
    """Break between words, never inside quotes. A word that is wider than ``width`` stays whole."""
    if cell_len(command) <= width:
        return [command]
    lines: list[str] = []
    for word in _SHELL_WORD.findall(command):
        if lines and cell_len(f"{lines[-1]} {word}{_CONTINUATION}") <= width:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    return [line + _CONTINUATION for line in lines[:-1]] + lines[-1:]
