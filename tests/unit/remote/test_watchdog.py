"""Watchdog timers fire when they are due, unless they are cancelled."""

from __future__ import annotations

import threading
import time

import pytest

from etcdtui.remote import watchdog
from etcdtui.remote.watchdog import Watchdog
from tests.waiting import GIVE_UP


def test_a_call_is_made_at_its_time_whatever_was_started_before() -> None:
    dog, bitten = Watchdog(), threading.Event()
    later = dog.start_timer(60, lambda: None)
    began = time.monotonic()
    dog.start_timer(0.05, bitten.set)
    assert bitten.wait(GIVE_UP) and time.monotonic() - began >= 0.05
    dog.cancel_timer(later)


def test_a_cancelled_call_is_not_made() -> None:
    dog, bites = Watchdog(), list[int]()
    for number in range(50):
        dog.cancel_timer(dog.start_timer(0.02, lambda number=number: bites.append(number)))
    last = threading.Event()
    dog.start_timer(0.1, last.set)
    assert last.wait(GIVE_UP) and bites == []


def test_a_call_that_blocks_holds_up_no_other() -> None:
    dog, free, bitten = Watchdog(), threading.Event(), threading.Event()
    dog.start_timer(0, free.wait)
    dog.start_timer(-1, bitten.set)
    assert bitten.wait(GIVE_UP)
    free.set()


def test_one_thread_for_all() -> None:
    dog, before = Watchdog(), set(threading.enumerate())
    numbers = [dog.start_timer(60, lambda: None) for _ in range(100)]
    # Unrelated threads may start or finish in the meantime.
    assert [thread.name for thread in set(threading.enumerate()) - before].count("watchdog") == 1
    for number in numbers:
        dog.cancel_timer(number)
    dog.cancel_timer(numbers[0])


def test_after_a_stop_of_this_process_answers_come_before_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise Ctrl-Z would close healthy connections, with every command on them."""
    monkeypatch.setattr(watchdog, "SUSPEND_THRESHOLD_SECONDS", 0.01)
    monkeypatch.setattr(watchdog, "RESUME_GRACE_SECONDS", GIVE_UP)
    dog, bites = Watchdog(), list[int]()
    with dog._changed:  # blocks the watchdog thread
        number = dog.start_timer(0.01, lambda: bites.append(1))
        time.sleep(0.1)
        dog._changed.wait(0.2)  # lets it run before the timer is cancelled
        dog.cancel_timer(number)
    assert bites == []


def test_a_machine_without_a_free_thread_does_not_disable_it(monkeypatch: pytest.MonkeyPatch) -> None:
    dog, bitten = Watchdog(), threading.Event()
    with monkeypatch.context() as full:
        full.setattr(threading.Thread, "start", no_thread)
        with pytest.raises(RuntimeError):
            dog.start_timer(0, bitten.set)
    assert not dog._callbacks, "nobody could cancel it"
    dog.start_timer(0, bitten.set)
    assert bitten.wait(GIVE_UP)


def no_thread(_: object) -> None:
    raise RuntimeError("can't start new thread")
