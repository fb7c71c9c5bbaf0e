"""A fixed sample of the cases, and wrong answers that the comparison must notice."""

from dataclasses import replace

import pytest

from etcdtui.config import selection
from etcdtui.config.clusters import Config
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.model.findings import backup_copies
from etcdtui.procedures.backup.local_backups import list_own_local_backups
from etcdtui.procedures.recover import backup_choice
from etcdtui.procedures.recover import plan as recover_plan
from tests.search.advice.states import sample_states
from tests.search.agreement.command_line import main
from tests.search.agreement.sweep import HEALTHY_STATE, QUESTIONS, list_cases, run_case

CI_SAMPLE_SIZE, FULL_SAMPLE_SIZE = 3, 40  # for each question
QUICK_CASES = (f"backups:{HEALTHY_STATE}@packed-host",)
CI_CASES = (
    f"backups:{HEALTHY_STATE}@foreign-store",
    f"backups:{HEALTHY_STATE}@cron-host+foreignpacked-here",
    f"backups:{HEALTHY_STATE}@own-store+own-host",
    f"backups:{HEALTHY_STATE}@cron-here+cron-store",
    "backups:all/wiped@own-here+packed-store",
)


def sample_cases(count):
    return [case for question in QUESTIONS for case in sample_states(list_cases(question), count)]


TIER_BY_CASE = (
    dict.fromkeys(sample_cases(FULL_SAMPLE_SIZE), "all")
    | dict.fromkeys((*sample_cases(CI_SAMPLE_SIZE), *CI_CASES), "ci")
    | dict.fromkeys(QUICK_CASES, "quick")
)


@pytest.mark.parametrize(
    "case", [pytest.param(case, marks=pytest.mark.tier(tier)) for case, tier in TIER_BY_CASE.items()]
)
def test_every_command_and_page_gives_the_true_answer(trials, case):
    _, disagreements = run_case(trials, case)
    assert not disagreements, "\n".join(disagreements)


@pytest.mark.tier("ci")
def test_packed_backup_that_counts_as_none_exits_with_1_and_names_the_commands(monkeypatch, capsys):
    monkeypatch.setattr(BackupCopy, "has_both_files", BackupCopy.is_complete)
    assert main(["--replay", f"backups:{HEALTHY_STATE}@packed-host"]) == 1
    output = capsys.readouterr().out
    assert all(subject in output for subject in ("status finds none", "recover last", "the restore proposes"))


def prefer_local_backups(monkeypatch):
    monkeypatch.setattr(
        backup_choice, "find_proposed_backup", lambda view: next(iter(list_own_local_backups(view)), None)
    )
    monkeypatch.setattr(recover_plan, "iter_backups_to_search", list_own_local_backups)


def take_first_cluster(monkeypatch):
    get_cluster = Config.get_cluster
    monkeypatch.setattr(
        Config, "get_cluster", lambda self, name: get_cluster(self, name or self.clusters[0].name)
    )


def drop_stores_with_flags(monkeypatch):
    adopt = selection._adopt_entry_name
    monkeypatch.setattr(selection, "_adopt_entry_name", lambda *args: replace(adopt(*args), stores=()))


@pytest.mark.tier("ci")
def test_answers_that_depend_on_where_the_user_stands_are_noticed(trials, monkeypatch):
    for break_product in (prefer_local_backups, take_first_cluster, drop_stores_with_flags):
        break_product(monkeypatch)
    _, disagreements = run_case(trials, f"backups:{HEALTHY_STATE}@own-here+cron-store")
    subjects = {line.partition(": ")[0] for line in disagreements}
    assert {":recover", ":recover shop", "extract last uses"} <= subjects
    assert {"backups asks which cluster", "backups --ssh core@masternode1"} <= subjects


@pytest.mark.tier("all")
def test_rule_with_its_own_list_disagrees_about_another_clusters_backup(trials, monkeypatch):
    monkeypatch.setattr(backup_copies, "list_own_backups", lambda view: view.known_backups)
    _, disagreements = run_case(trials, f"backups:{HEALTHY_STATE}@foreign-store")
    assert any(line.startswith("status shows") for line in disagreements)
