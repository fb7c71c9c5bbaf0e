"""The database lock with which the lab makes etcd hang during startup."""

import fcntl

import pytest

from etcdtui.lab.hosts.database_lock import DatabaseLock


def test_database_is_locked_against_etcd_until_the_lock_is_released(tmp_path):
    database = tmp_path / "db"
    database.touch()
    lock = DatabaseLock(database)
    lock.acquire()
    with database.open("rb") as etcd_file, pytest.raises(BlockingIOError):
        fcntl.flock(etcd_file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    lock.release()
    with database.open("rb") as etcd_file:
        fcntl.flock(etcd_file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_locking_a_missing_database_does_not_create_it(tmp_path):
    lock = DatabaseLock(tmp_path / "db")
    lock.acquire()
    lock.release()
    assert not lock.database.exists()
