"""Virtual time. Threads are greenlets that run one at a time, in an order that the seed decides."""

import copy
import heapq
import itertools
import logging
import random
from dataclasses import dataclass

from greenlet import getcurrent, greenlet

from tests.support.clusters.views import NOW

MIN_WAIT_SECONDS = 1e-6  # every wait moves the clock, so that rounding cannot make a loop endless


class Killed(BaseException):
    """Unwinds the threads of a killed process. They can no longer wait, and so cannot reach the cluster."""


@dataclass(eq=False)
class Thread:
    greenlet: greenlet
    process: Process | None  # None for the test itself
    wait_number: int = 0  # a wake-up for an earlier wait is ignored
    started_at: float = 0.0  # in elapsed seconds
    job: object = None  # the background job that it runs
    starter: Process | None = None  # of the thread that started it: for a command, the program that sent it


class Scheduler:
    """The test is one of the threads: time passes only while it waits."""

    def __init__(self, seed=0):
        self.random = random.Random(seed)
        self.elapsed = 0.0
        self.current = self._test = Thread(getcurrent(), None)
        self._loop = greenlet(self._run_due_threads)
        self._wake_ups, self._sequence = [], itertools.count()
        self._processes = []

    def now(self):
        return NOW + self.elapsed

    def monotonic(self):
        return self.elapsed

    def __deepcopy__(self, memo):
        """Return a scheduler at the same time and with the same luck, but without threads."""
        clone = Scheduler()
        clone.elapsed = self.elapsed
        clone.random.setstate(self.random.getstate())
        return clone

    def start_process(self):
        self._processes.append(process := Process(self))
        return process

    def start_thread(self, process, function):
        def run():
            try:
                if not process.is_killed:
                    function()
            except Killed:
                pass
            except BaseException as error:
                self.fail_test(error)
            finally:
                process.threads.remove(thread)

        thread = Thread(greenlet(run, parent=self._loop), process, started_at=self.elapsed)
        thread.starter = self.current.starter if self.current.process is process else self.current.process
        process.threads.append(thread)
        self.wake(thread)

    def wake(self, thread, delay=0.0):
        wake_up = (
            self.elapsed + delay,
            self.random.random(),
            next(self._sequence),
            thread.wait_number,
            thread,
        )
        heapq.heappush(self._wake_ups, wake_up)

    def wait(self, timeout):
        """Let the other threads run until this one is woken, or for ``timeout`` seconds."""
        thread = self.current
        if timeout is not None:
            self.wake(thread, max(timeout, MIN_WAIT_SECONDS))
        if thread.process and thread.process.is_killed:
            self.wake(thread)
        self._loop.switch()
        if thread.process and thread.process.is_killed:
            raise Killed

    def skip(self, seconds):
        """Move the clock while every thread stands still. Use it only if nothing is left to happen."""
        self.elapsed += seconds
        self._wake_ups = sorted((due_at + seconds, *rest) for due_at, *rest in self._wake_ups)

    def fail_test(self, error):
        """Raise ``error`` in the test, where no handler of etcdtui can swallow it."""
        if self.current is self._test:
            raise error
        self._test.wait_number += 1
        self.current = self._test
        self._test.greenlet.throw(type(error), error, error.__traceback__)

    def close(self):
        for process in self._processes:
            process.kill()
        self.wait(0)
        # The garbage collector never frees a greenlet that has begun, nor what it refers to.
        self._loop.throw()
        self._loop = greenlet(self._run_due_threads)

    def _run_due_threads(self):
        while True:
            if not self._wake_ups:
                self.current = self._test
                self._test.greenlet.throw(AssertionError("Every thread waits for another one."))
                continue
            due_at, _, _, wait_number, thread = heapq.heappop(self._wake_ups)
            if wait_number != thread.wait_number or thread.greenlet.dead:
                continue
            thread.wait_number += 1
            self.elapsed, self.current = due_at, thread
            if thread.process and thread.process.is_killed:
                logging.disable()  # a killed process logs nothing about its end
                thread.greenlet.switch()
                logging.disable(logging.NOTSET)
            else:
                thread.greenlet.switch()


class Process:
    """Threads that are killed together. It is an ``etcdtui.runtime.Runtime``."""

    def __init__(self, scheduler):
        self._scheduler = scheduler
        self.threads = []
        self.is_killed = False

    def __deepcopy__(self, memo):
        clone = copy.deepcopy(self._scheduler, memo).start_process()
        clone.is_killed = self.is_killed
        return clone

    def now(self):
        return self._scheduler.now()

    def monotonic(self):
        return self._scheduler.elapsed

    def sleep(self, seconds):
        self._scheduler.wait(seconds)

    def start_thread(self, name, function):
        self._scheduler.start_thread(self, function)

    def make_flag(self):
        return Flag(self._scheduler)

    def make_condition(self):
        return Condition(self._scheduler)

    def make_lock(self):
        return Lock(self._scheduler)

    def make_token(self, byte_count):
        return self._scheduler.random.randbytes(byte_count).hex()

    def kill(self):
        """Like kill -9. If one of its own threads calls this, the call does not return."""
        self.is_killed = True
        current = self._scheduler.current
        for thread in self.threads:
            if thread is not current:
                self._scheduler.wake(thread)
        if current.process is self:
            self._scheduler.wait(None)


class Condition:
    """Needs no lock, because a thread is interrupted only where it waits."""

    def __init__(self, scheduler):
        self._scheduler = scheduler
        self._waiting = []

    def __enter__(self):
        return self

    def __exit__(self, *error):
        pass

    def wait(self, timeout=None):
        thread = self._scheduler.current
        self._waiting.append(thread)
        try:
            self._scheduler.wait(timeout)
            return thread not in self._waiting
        finally:
            if thread in self._waiting:
                self._waiting.remove(thread)

    def notify_all(self):
        for thread in self._waiting:
            self._scheduler.wake(thread)
        self._waiting.clear()


class Flag:
    def __init__(self, scheduler):
        self._changed, self._is_set = Condition(scheduler), False

    def set(self):
        self._is_set = True
        self._changed.notify_all()

    def clear(self):
        self._is_set = False

    def is_set(self):
        return self._is_set

    def wait(self, timeout=None):
        return self._is_set or self._changed.wait(timeout)


class Lock:
    def __init__(self, scheduler):
        self._released, self._is_held = Condition(scheduler), False

    def __enter__(self):
        while self._is_held:
            self._released.wait()
        self._is_held = True

    def __exit__(self, *error):
        self._is_held = False
        self._released.notify_all()
