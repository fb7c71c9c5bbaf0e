"""An upgrade strands nobody in the middle of a restore."""

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.support.labs.restore_runs import PhraseTypingRun, read_wanted_keys, run_lab_etcdctl
from tests.support.releases import NEWEST_RELEASE, extract_release, run_driver

pytestmark = pytest.mark.live


def test_restore_of_the_newest_release_that_was_killed_after_its_script_is_undone(tmp_path, monkeypatch):
    for variable in ("XDG_DATA_HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    program, state = extract_release(NEWEST_RELEASE, tmp_path), tmp_path / "etcdtui"
    with Lab(keys=200, pace=0.2) as lab, monitor_lab(lab, tmp_path / "watch") as monitor:
        run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
        assert run_driver(program, lab.config, state, "backup") == {"ending": "done"}
        run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
        # The step "etcd" follows the script, and waits until the restored data is served.
        assert run_driver(program, lab.config, state, "restore", kill_after="etcd").get("step") == "etcd"
        assert read_wanted_keys(monitor) == {"/wanted/before"}

        operations, journal = Operations(monitor.cluster, state), Journal(state / "journal")
        (restore,) = operations.list_interrupted_runs()
        assert journal.read_run(restore.id).version == NEWEST_RELEASE
        run = PhraseTypingRun(monitor, operations.plan(UndoRequest(restore.id, abandon=True)), journal)
        finished = run.run()
        assert finished.ending is Ending.DONE, (finished.message, run.failures)
        monitor.wait_until_healthy()
        assert read_wanted_keys(monitor) == {"/wanted/before", "/wanted/after"}
        assert not operations.list_interrupted_runs() and operations.find_restore_to_undo() is None
