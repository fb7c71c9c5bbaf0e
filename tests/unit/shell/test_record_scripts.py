"""The scripts for the records of finished runs, in a real shell."""

import os
import subprocess

from etcdtui.shell import load_script


def run_script(name, *args, stdin=b""):
    argv = ["sh", "-c", load_script(f"records/{name}"), "etcdtui-records", *map(str, args)]
    return subprocess.run(argv, input=stdin, capture_output=True, check=False)


def test_newest_records_are_kept_private_even_after_the_clock_was_set_back(tmp_path):
    (tmp_path / "lock").touch()
    for number, run in enumerate("abc"):
        assert run_script("keep", tmp_path, run, 1, 2, stdin=run.encode()).returncode == 0
        os.utime(tmp_path / f"finished.{run}", (0, 4e9 + number))
    assert sorted(path.name for path in tmp_path.iterdir()) == ["finished.b", "finished.c", "lock"]
    assert (tmp_path / "finished.c").stat().st_mode & 0o777 == 0o600
    assert run_script("read", tmp_path, 10).stdout == b"b\nc\n"


def test_truncated_record_is_not_stored(tmp_path):
    assert run_script("keep", tmp_path, "a", 5, 2, stdin=b"abc").returncode != 0
    assert not list(tmp_path.iterdir())


def test_records_in_a_directory_that_others_may_write_are_not_read(tmp_path):
    run_script("keep", tmp_path, "a", 1, 2, stdin=b"a")
    tmp_path.chmod(0o777)
    result = run_script("read", tmp_path, 10)
    assert (result.returncode, result.stdout) == (77, b"")
