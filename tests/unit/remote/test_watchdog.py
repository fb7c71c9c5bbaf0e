"""Watchdog timers fire when they are due, unless they are cancelled."""

import threading
import time

import pytest

from etcdtui.remote import watchdog
from etcdtui.remote.watchdog import Watchdog
from tests.support.waiting import WAIT_TIMEOUT


def test_short_timer_fires_on_time_after_a_longer_timer_was_started():
    timers, fired = Watchdog(), threading.Event()
    later = timers.start_timer(60, lambda: None)
    started = time.monotonic()
    timers.start_timer(0.05, fired.set)
    assert fired.wait(WAIT_TIMEOUT) and time.monotonic() - started >= 0.05
    timers.cancel_timer(later)


def test_cancelled_timer_does_not_fire():
    timers, calls = Watchdog(), list[int]()
    for number in range(50):
        with timers._changed:  # or a slow machine would let it fire first
            timers.cancel_timer(timers.start_timer(0.02, lambda number=number: calls.append(number)))
    last = threading.Event()
    timers.start_timer(0.1, last.set)
    assert last.wait(WAIT_TIMEOUT) and calls == []


def test_blocking_callback_does_not_delay_other_timers():
    timers, released, fired = Watchdog(), threading.Event(), threading.Event()
    timers.start_timer(0, released.wait)
    timers.start_timer(-1, fired.set)
    assert fired.wait(WAIT_TIMEOUT)
    released.set()


def test_all_timers_share_a_single_thread():
    timers, before = Watchdog(), set(threading.enumerate())
    numbers = [timers.start_timer(60, lambda: None) for _ in range(100)]
    # Unrelated threads may start or finish in the meantime.
    assert [thread.name for thread in set(threading.enumerate()) - before].count("watchdog") == 1
    for number in numbers:
        timers.cancel_timer(number)
    timers.cancel_timer(numbers[0])


def test_overdue_timers_get_a_grace_period_after_the_process_resumes(monkeypatch):
    """Otherwise Ctrl-Z would close healthy connections, with every command on them."""
    monkeypatch.setattr(watchdog, "SUSPEND_THRESHOLD_SECONDS", 0.01)
    monkeypatch.setattr(watchdog, "RESUME_GRACE_SECONDS", WAIT_TIMEOUT)
    timers, calls = Watchdog(), list[int]()
    with timers._changed:  # blocks the watchdog thread
        number = timers.start_timer(0.01, lambda: calls.append(1))
        time.sleep(0.1)
        timers._changed.wait(0.2)  # lets it run before the timer is cancelled
        timers.cancel_timer(number)
    assert calls == []


def test_watchdog_recovers_after_its_thread_could_not_be_started(monkeypatch):
    timers, fired = Watchdog(), threading.Event()
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", fail_to_start_thread)
        with pytest.raises(RuntimeError):
            timers.start_timer(0, fired.set)
    assert not timers._callbacks, "nobody could cancel it"
    timers.start_timer(0, fired.set)
    assert fired.wait(WAIT_TIMEOUT)


def fail_to_start_thread(_: object) -> None:
    raise RuntimeError("can't start new thread")
