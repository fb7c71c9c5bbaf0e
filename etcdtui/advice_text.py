"""Text for people that holds its commands as separate values, so that no output has to search for them.

Both classes are strings, so they fit every ``message``, ``hint`` and ``reason``. Their string value is the
one-line form that logs and records store. An f-string keeps only that form, so combine them with ``Advice``.

Any message that advises a command is an ``Advice``, so that output can give the command its own line and its
own JSON field. Journals and stored views keep only the one-line form.
"""

from collections.abc import Callable, Iterable
from itertools import pairwise
from typing import Self


class ShellCommand(str):
    """A command that the user may run. ``host`` is where, unless that can be anywhere.

    One that ``is_held`` is unsafe until a person has checked what its sentence says, so scripts are not given
    it as the command to run.
    """

    host: str
    is_held: bool

    def __new__(cls, text: str, host: str = "", *, is_held: bool = False) -> Self:
        command = super().__new__(cls, text)
        command.host, command.is_held = host, is_held
        return command


class Advice(str):
    """Sentences and commands in their order. Empty parts are left out, and sentences are joined by spaces."""

    parts: tuple[str, ...]

    def __new__(cls, *texts: str) -> Self:
        parts: list[str] = []
        for part in (part for text in texts for part in list_parts(text) if part):
            if not parts or isinstance(part, ShellCommand) or isinstance(parts[-1], ShellCommand):
                parts.append(part)
            else:
                parts[-1] += f" {part}"
        advice = super().__new__(cls, _join_on_one_line(parts))
        advice.parts = tuple(parts)
        return advice


def _join_on_one_line(parts: list[str]) -> str:
    line = parts[0] if parts else ""
    for previous, part in pairwise(parts):
        if isinstance(previous, ShellCommand):
            line += "." if part[0].isupper() else ","
        line += f" {part}"
    return line


def list_parts(text: str) -> tuple[str, ...]:
    return text.parts if isinstance(text, Advice) else (text,)


def list_commands(*texts: str) -> list[ShellCommand]:
    """Return the commands that the texts hold, each once."""
    parts = (part for text in texts for part in list_parts(text))
    return list(dict.fromkeys(part for part in parts if part and isinstance(part, ShellCommand)))


def find_runnable_command(*texts: str) -> ShellCommand | None:
    """Return the first command, unless it is held."""
    commands = list_commands(*texts)
    return commands[0] if commands and not commands[0].is_held else None


def format_commands_to_paste(*texts: str, later: Iterable[str] = ()) -> str:
    """Return the commands on separate lines, with all but the runnable one of ``texts`` commented out.

    The others may be alternatives, belong on another host, or depend on its result.
    """
    runnable = find_runnable_command(*texts)
    return "\n".join(
        command if command == runnable else "# " + command.replace("\n", "\n# ")
        for command in list_commands(*texts, *later)
    )


def attach_command(sentence: str, command: str, host: str = "") -> str:
    """Return a sentence, which has no final punctuation yet, followed by its command if there is one."""
    if not command:
        return punctuate(sentence)
    return Advice(punctuate(sentence, ":"), ShellCommand(command, host))


def punctuate(text: str, mark: str = ".") -> str:
    """Add the final punctuation, which a command never gets."""
    *others, last = list_parts(text) or ("",)
    return Advice(*others, last if isinstance(last, ShellCommand) else last.removesuffix(".") + mark)


def change_sentences(text: str, change: Callable[[str], str]) -> str:
    """Apply ``change`` to everything but the commands."""
    return Advice(*(part if isinstance(part, ShellCommand) else change(part) for part in list_parts(text)))


def lower_first(text: str) -> str:
    return _change_first_letter(text, str.lower)


def upper_first(text: str) -> str:
    return _change_first_letter(text, str.upper)


def _change_first_letter(text: str, change: Callable[[str], str]) -> str:
    first, *others = list_parts(text) or ("",)
    return Advice(change_sentences(first, lambda sentence: change(sentence[:1]) + sentence[1:]), *others)


def fill_template(template: str, **values: str) -> str:
    """Like ``str.format``, for both sentences and commands."""
    return Advice(
        *(
            ShellCommand(part.format(**values), part.host, is_held=part.is_held)
            if isinstance(part, ShellCommand)
            else part.format(**values)
            for part in list_parts(template)
        )
    )


def encode_as_text(value: object) -> str:
    """The ``enc_hook`` for msgspec, which rejects subclasses of ``str``."""
    if isinstance(value, Advice | ShellCommand):
        return str(value)
    raise TypeError(f"{type(value).__name__} cannot be stored")
