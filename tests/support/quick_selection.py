"""Keeps the README's command short: if pytest is given no path, the costly files move to the ``ci`` tier.

Whoever names a file or a directory still gets all of its quick tests. Property tests move too, because CI
repeats them anyway, and each worker would first spend seconds on Hypothesis's table of characters.
"""

from pathlib import Path

import pytest

from tests.support.tiers import get_last_tier, get_tier, is_property_test

# Both lists hold the beginnings of test IDs, without "tests/".
LEFT_TO_CI = (
    "scenarios/",
    "search/",
    "ui/",
    # These start a shell or another program for most cases.
    "unit/etcd/snapshot/test_position.py",
    "unit/lab/test_lab_journal.py",
    "unit/logs/test_host_logs.py",
    "unit/openshift/test_failure_script.py",
    "unit/openshift/test_foreign_containers.py",
    "unit/openshift/test_host_load.py",
    "unit/openshift/test_host_scripts_and_api_objects.py",
    "unit/openshift/test_member_probe_scripts.py",
    "unit/remote/test_lock.py",
    "unit/test_imports.py",
    # These are variants of a job that has a run in KEPT or in a neighbouring file.
    "unit/cli/test_cli_extract",
    "unit/cli/test_external_backups.py",
    "unit/model/backups/test_prune.py",
    "unit/procedures/backup/test_backup_copies.py",
    "unit/procedures/backup/test_fetch.py",
    "unit/procedures/backup/test_second_node.py",
    "unit/procedures/recover/test_recover_outcomes.py",
    "unit/procedures/recover/test_recover_volumes.py",
    "unit/procedures/restore/",
    "unit/procedures/test_former_names.py",
    "unit/procedures/test_released_records.py",
    "unit/saved/",
    # These load large libraries or the system's certificates.
    "unit/monitoring/test_api_watcher.py",
    "unit/openshift/test_debug_pod.py",
    "unit/remote/kubernetes/",
    "unit/stores/test_encrypted_copies.py",
    "unit/stores/test_error_causes.py",
    "unit/stores/test_nexus_store.py",
    "unit/stores/test_s3_",
)
# One run of each job, and the main screens.
KEPT = (
    "scenarios/backup/test_backup.py",
    "scenarios/replace/test_bare_metal.py::test_same_server_is_reinstalled",
    "scenarios/repair/test_certificate_requests.py::test_only_the_request_of_a_known_node_is_approved",
    "scenarios/replace/test_exchange.py",
    "scenarios/diagnosis/test_gather.py",
    "scenarios/maintenance/test_one_node.py",
    "scenarios/restore/test_quorum_restore.py::test_cluster_settles_once_the_two_hosts_lost",
    "scenarios/restore/test_quorum_restore.py::test_undo_brings_back_the_old_data",
    "scenarios/repair/test_repair.py::test_member_is_repaired_in_place",
    "scenarios/replace/test_replace.py::test_crash_looping_member_is_stopped",
    "scenarios/replace/test_replace.py::test_member_of_a_lost_machine_is_replaced",
    "scenarios/replace/test_replace_resume.py::test_guard_turned_off_outside_etcdtui",
    "scenarios/restore/test_restore.py::test_restore_brings_back_the_keys_of_the_backup",
    "scenarios/repair/test_space.py::test_databases_shrink_one_at_a_time",
    "scenarios/repair/test_space.py::test_nospace_repair",
    "scenarios/restore/test_survivor_restore.py::test_only_survivor_without_a_backup",
    "ui/test_dashboard.py",
    "ui/test_member.py",
    "ui/test_plans.py",
    "ui/test_restore.py",
    "unit/cli/test_cli_extract.py::test_extract_prints_the_selected_objects",
    "unit/model/backups/test_prune.py::test_confirmed_prune_removes_the_listed_backups",
    "unit/procedures/backup/test_backup_copies.py::test_existing_backup_on_a_host_is_downloaded",
    "unit/procedures/backup/test_backup_copies.py::test_skipped_upload_can_be_completed_later",
    "unit/procedures/backup/test_fetch.py::test_fetched_backup_is_identical",
    "unit/procedures/restore/test_restore_plan.py",
    "unit/saved/test_partial_evidence.py",
)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if _has_named_paths(config) or get_last_tier(config) != "quick" or not collection_path.match("test_*.py"):
        return None
    file = collection_path.relative_to(config.rootpath).as_posix()
    has_kept_test = any(f"tests/{name}".startswith(file) for name in KEPT)
    return (_is_left_to_ci(file) and not has_kept_test) or None


def pytest_itemcollected(item: pytest.Item) -> None:
    if _has_named_paths(item.config) or get_tier(item) != "quick":
        return
    if _is_left_to_ci(item.nodeid) or is_property_test(item):
        item.add_marker(pytest.mark.tier("ci"), append=False)


def _has_named_paths(config: pytest.Config) -> bool:
    return config.args_source is not pytest.Config.ArgsSource.TESTPATHS


def _is_left_to_ci(test_id: str) -> bool:
    name = test_id.removeprefix("tests/")
    return name.startswith(LEFT_TO_CI) and not name.startswith(KEPT)
