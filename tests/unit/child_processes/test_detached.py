"""A user's command gets its values only through the environment, and a later process can follow it."""

import os

from etcdtui.child_processes.detached import DetachedCommand
from tests.support.waiting import poll_until


def test_value_stays_text_and_the_exit_code_and_output_are_kept(tmp_path):
    command = DetachedCommand(tmp_path / "log")
    command.start('echo "$NAME"; pwd >&2; exit 7', str(tmp_path), {"NAME": "$(touch x); `id`"})
    poll_until(lambda: not command.is_running)
    assert (command.exit_code, command.read_new_output()) == (7, f"$(touch x); `id`\n{tmp_path}\n")
    assert DetachedCommand(tmp_path / "log").exit_code == 7
    assert command.read_new_output() == "" and (tmp_path / "log").stat().st_mode & 0o777 == 0o600


def test_later_process_sees_the_command_run_until_it_is_stopped_with_its_children(tmp_path):
    os.mkfifo(tmp_path / "never")
    command, follower = DetachedCommand(tmp_path / "log"), DetachedCommand(tmp_path / "log")
    assert not follower.is_running
    command.start("cat never & wait", str(tmp_path), {})
    assert follower.is_running
    poll_until(lambda: follower.stop() or not follower.is_running)
    poll_until(lambda: not command.is_running)
    assert follower.exit_code is None
