"""Runs calls side by side in forked processes, which share the modules that are already imported.

A process pool is not used, because one killed worker would fail all its calls.
"""

import gc
import multiprocessing
import signal
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess

MAX_PROCESSES = 64  # limits the memory and the open files
EXIT_TIMEOUT = 1.0  # seconds; a process that is blocked in the kernel survives a kill


@dataclass(frozen=True, slots=True)
class _RunningCall:
    key: str
    process: BaseProcess
    deadline: float


def call_in_processes[T](
    calls: Mapping[str, Callable[[], T]], timeout: float, start_interval: float
) -> Iterator[tuple[str, T | None]]:
    """Yield each key with its result as soon as it is known. The caller must have no other threads.

    The result is None if the process died, or took longer than ``timeout`` seconds.
    """
    context = multiprocessing.get_context("fork")
    queued = list(calls)
    running: dict[Connection, _RunningCall] = {}
    next_start = 0.0
    gc.freeze()  # otherwise each child's collector would visit, and so copy, all shared objects
    try:
        while queued or running:
            can_start = bool(queued) and len(running) < MAX_PROCESSES
            if can_start and time.monotonic() >= next_start:
                key = queued.pop(0)
                reader, writer = context.Pipe(duplex=False)
                process = context.Process(target=_send_result, args=(calls[key], reader, writer), daemon=True)
                with writer:
                    process.start()
                running[reader] = _RunningCall(key, process, time.monotonic() + timeout)
                next_start = time.monotonic() + start_interval
                continue
            moments = [call.deadline for call in running.values()] + ([next_start] if can_start else [])
            ready = wait(running, max(0.0, min(moments) - time.monotonic()))
            now = time.monotonic()
            for reader, call in list(running.items()):
                if reader in ready or (not ready and now >= call.deadline):
                    result = None
                    with reader, suppress(EOFError, OSError):
                        result = reader.recv() if ready else None
                    del running[reader]
                    call.process.kill()
                    call.process.join(EXIT_TIMEOUT)
                    yield call.key, result
    finally:
        for reader, call in running.items():
            call.process.kill()
            reader.close()


def _send_result(call: Callable[[], object], reader: Connection, writer: Connection) -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C would print a traceback
    reader.close()
    with suppress(BrokenPipeError):  # the parent was killed
        writer.send(call())
