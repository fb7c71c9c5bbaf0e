"""The database lock with which the lab makes etcd hang during startup."""

from __future__ import annotations

import fcntl
from pathlib import Path

import pytest

from etcdtui.lab.hosts.database_lock import DatabaseLock


def test_etcd_gets_the_database_when_the_lock_is_released(tmp_path: Path) -> None:
    database = tmp_path / "db"
    database.touch()
    lock = DatabaseLock(database)
    lock.acquire()
    with database.open("rb") as etcds, pytest.raises(BlockingIOError):
        fcntl.flock(etcds, fcntl.LOCK_EX | fcntl.LOCK_NB)
    lock.release()
    with database.open("rb") as etcds:
        fcntl.flock(etcds, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_a_database_that_is_not_there_is_not_locked(tmp_path: Path) -> None:
    lock = DatabaseLock(tmp_path / "db")
    lock.acquire()
    lock.release()
    assert not lock.database.exists()
