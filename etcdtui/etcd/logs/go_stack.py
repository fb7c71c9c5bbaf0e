"""Tells from the stack of a crash whether the data or etcd itself is at fault. Their messages are alike."""

from __future__ import annotations

import re
from collections.abc import Iterable

from etcdtui.etcd.logs.catalogue import DAMAGED_DATABASE, ETCD_BUG, Symptom

_STACK_LINE_PATTERN = re.compile(r"\t|goroutine |created by |panic\(|\[signal |[a-z]\w*[./]\S*\(")

# These match the messages of a crash.
_BAD_READ_PATTERN = re.compile(
    r"unexpected fault address|(index|bounds) out of range|unmarshal|assertion failed"
)
_RUNTIME_ERROR_PATTERN = re.compile(
    r"runtime error: |unexpected fault address|concurrent map |(closed|nil) channel|nil map|: sync: "
    r"|interface conversion"
)
# These match the functions in its stack.
_FUNCTION_PATTERN = re.compile(r"^[a-z]\w*[./]", re.MULTILINE)
_LOADING_PATTERN = re.compile(r"bolt\.(Open|\S*\.(freepages|loadFreelist|checkBucket))|mvcc\.(\S*\.)?restore")
_STARTING_PATTERN = re.compile(r"etcdmain\.|etcdserver\.(NewServer|bootstrap|openBackend)")
_STORAGE_PATTERN = re.compile(r"/(b?bolt|wal|snap)\.")
_REQUEST_PATTERN = re.compile(r"/(v3rpc|grpc|txn)\.|applierV3|watchableStore")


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


def judge_stack(messages: str, stack: str, *, was_stopping: bool) -> Symptom | None:
    """Return what caused a crash with these messages, or None if the stack allows both explanations."""
    if was_stopping and _RUNTIME_ERROR_PATTERN.search(messages):
        return ETCD_BUG  # something used what had already been closed
    if _LOADING_PATTERN.search(stack):
        return DAMAGED_DATABASE if _BAD_READ_PATTERN.search(messages) else None
    # SIGBUS means that a mapped file could not be read.
    if "SIGBUS" in stack or _STARTING_PATTERN.search(stack) or _STORAGE_PATTERN.search(stack):
        return None
    if _RUNTIME_ERROR_PATTERN.search(messages) and _FUNCTION_PATTERN.search(stack):
        return ETCD_BUG
    # etcd also panics on purpose when its state is inconsistent, but no request should be able to cause that.
    return ETCD_BUG if "panic: " in messages and _REQUEST_PATTERN.search(stack) else None
