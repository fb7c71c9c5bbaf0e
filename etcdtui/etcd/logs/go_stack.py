"""Reads the stacks that Go prints in a panic, and those that zap attaches to a line."""

import re
from collections.abc import Iterable
from typing import NamedTuple

_STACK_LINE_PATTERN = re.compile(r"\t|goroutine |created by |panic\(|\[signal |[a-z]\w*[./]\S*\(")
_LINE_BREAK_PATTERN = re.compile(r"\n|\\n")  # a JSON line that was cut off is not unescaped
_FUNCTION_PATTERN = re.compile(r"(?:created by )?([a-z]\w*[./](?:[\w./%-]|\(\*[\w.\[\]]+\))+)")
_MAJOR_VERSION_PATTERN = re.compile(r"/v\d+(?=[./])")
_MODULE_PATTERN = re.compile(r"[\w-]+(\.[\w-]+)+/")  # unlike the standard library, it starts with a domain
_REPORTING_PATTERN = re.compile(r"(runtime|zap|zapcore|capnslog|log|pbutil)\.|\S*Logger\)\.")


class Stack(NamedTuple):
    """The functions of a stack, innermost first, such as "bbolt.(*Tx).Commit"."""

    functions: tuple[str, ...] = ()
    place: str = ""  # the innermost one outside the standard library


def is_stack_line(line: str) -> bool:
    return _STACK_LINE_PATTERN.match(line) is not None


def extract_crashed_stack(lines: Iterable[str]) -> str:
    """Return the signal and the stack of the first goroutine. Those that follow it did not crash."""
    stack = []
    goroutines = 0
    for line in filter(is_stack_line, lines):
        goroutines += line.startswith("goroutine ")
        if goroutines > 1:
            break
        stack.append(line)
    return "\n".join(stack)


def parse_stack(text: str) -> Stack:
    """Return the stack without the functions that only report the crash."""
    functions = []
    place = ""
    for match in filter(None, map(_FUNCTION_PATTERN.match, _LINE_BREAK_PATTERN.split(text))):
        function = _MAJOR_VERSION_PATTERN.sub("", match[1]).rpartition("/")[2]
        if not _REPORTING_PATTERN.match(function):
            functions.append(function)
            if not place and _MODULE_PATTERN.match(match[1]):
                place = function
    return Stack(tuple(functions), place)
