"""The referee notices a scheduled backup that prunes too much."""

import pytest

from etcdtui.procedures.backup import prune_steps
from tests.search.case import parse_case


@pytest.mark.tier("all")
def test_pruning_that_removes_the_newest_backup_is_a_violation(trials, monkeypatch):
    def select_everything(view, *arguments):
        copies = (copy for backup in view.known_backups for copy in backup.copies)
        return tuple(prune_steps.PruneCandidate(copy, "") for copy in copies), [], ""

    monkeypatch.setattr(prune_steps, "select_removable", select_everything)
    result = trials.run(parse_case("leadership,4.19,3,ssh,resume,1,own-timer-backs-up:0:0:before:running:0"))
    assert result.signature.endswith("deleted the newest readable backup")
