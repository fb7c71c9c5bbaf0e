"""Appends the exceptions that a process logs to a file, one JSON list a line: the type's name and a text."""

import json
import logging
import os
import sys
import threading
import traceback

# asyncio and futures log what a task or a callback raised when nobody asks for the result.
LOGGERS = ("etcdtui", "asyncio", "concurrent.futures")


def append_exception(path, message, error):
    command = " ".join(sys.orig_argv[1:4])
    origin = f"process {os.getpid()} ({command}), thread {threading.current_thread().name}"
    text = f"{origin}: {message}\n{''.join(traceback.format_exception(error))}"
    # One unbuffered write, so that the lines of several processes do not mix.
    with open(path, "ab", buffering=0) as file:
        file.write(f"{json.dumps([type(error).__name__, text])}\n".encode())


class ExceptionHandler(logging.Handler):
    def __init__(self, path):
        super().__init__(logging.ERROR)
        self.path = path

    def emit(self, record):
        if record.exc_info and record.exc_info[1] is not None:
            append_exception(self.path, record.getMessage(), record.exc_info[1])

    def attach(self):
        for name in LOGGERS:
            logging.getLogger(name).addHandler(self)

    def detach(self):
        for name in LOGGERS:
            logging.getLogger(name).removeHandler(self)


def report_from_child(path):
    """Also reports what ends a thread, as pytest does in its own process."""
    ExceptionHandler(path).attach()
    previous_hook = threading.excepthook

    def report_thread(hook_args):
        if not isinstance(hook_args.exc_value, SystemExit):
            append_exception(path, "the thread ended", hook_args.exc_value)
        previous_hook(hook_args)

    threading.excepthook = report_thread
