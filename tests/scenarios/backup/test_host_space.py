"""Without any setting, backups neither fill the hosts' disks nor lose a backup."""

import os
from dataclasses import replace
from functools import partial

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest
from etcdtui.procedures.backup.prune_plan import PruneRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.states import StepState, UserChoice
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.cron_backups import take_cron_backup
from tests.sim.faults import inject
from tests.sim.hosts import GIB
from tests.sim.program import Etcdtui
from tests.sim.user import User

CI = pytest.mark.tier("ci")
KUBELET_THRESHOLD = 0.15


def back_up(etcdtui, count=1, **options):
    for _ in range(count):
        etcdtui.complete(etcdtui.plan(BackupRequest(NODE_2, second_node=False, **options)))
        etcdtui.cluster.advance(5)


def list_snapshots(cluster):
    return sorted(path for path in cluster.hosts[NODE_2].files if path.endswith(".db"))


def leave_free(cluster, free):
    for host in cluster.hosts.values():
        host.disk = replace(host.disk, free=free)


@pytest.mark.parametrize("ssh", [True, pytest.param(False, marks=CI)])
def test_host_keeps_the_last_two_backups_without_a_question(simulate, ssh):
    cluster, etcdtui = simulate(ssh=ssh)
    back_up(etcdtui, 2)
    _, second = list_snapshots(cluster)
    back_up(etcdtui)
    assert list_snapshots(cluster)[:-1] == [second]
    assert "thin" not in [question.step for question in etcdtui.user.questions]
    assert len(list(etcdtui.directory.rglob("snapshot_*.db"))) == 3


def test_cron_backup_stays_on_its_host_even_after_it_was_copied(simulate):
    cluster, etcdtui = simulate()
    stamp = take_cron_backup(cluster, NODE_2)
    etcdtui.wait(60)
    etcdtui.complete(etcdtui.plan(DownloadRequest(stamp=stamp, host=NODE_2)))
    back_up(etcdtui, 3)
    first, *own = list_snapshots(cluster)
    assert stamp in first and len(own) == 2


@pytest.mark.parametrize("fault", ["damaged", pytest.param("expired", marks=CI)])
def test_old_backup_stays_if_its_copy_off_the_cluster_does_not(simulate, fault):
    cluster, etcdtui = simulate(rule=RetentionRule(count=2 if fault == "expired" else None))
    back_up(etcdtui, 2)
    if fault == "damaged":
        oldest = min(etcdtui.directory.rglob("snapshot_*.db"))
        oldest.write_bytes(bytes(oldest.stat().st_size))
    back_up(etcdtui)
    assert len(list_snapshots(cluster)) == 3
    assert "no verified copy stays off the cluster" in etcdtui.user.messages["thin"]


def test_nothing_is_removed_while_a_store_is_down(simulate):
    cluster, etcdtui = simulate()
    share = etcdtui.directory / "nas"
    timer = Etcdtui(
        cluster, etcdtui.directory, stores=(ConfiguredStore("nas", partial(DirectoryStore, "nas", share)),)
    )
    back_up(timer, 3, stores=())
    assert len(list_snapshots(cluster)) == 3
    assert "nas cannot be listed" in timer.user.messages["thin"]
    share.mkdir()
    timer.complete(timer.plan(PruneRequest()))
    assert len(list_snapshots(cluster)) == 2


def test_backups_stop_above_the_kubelets_threshold_and_pruning_lets_them_go_on(simulate):
    cluster, etcdtui = simulate()
    cluster.set_database_size(live=48 << 10, free=2 * GIB - (1 << 20))
    leave_free(cluster, 24 * GIB)
    back_up(Etcdtui(cluster, etcdtui.directory, rule_on_hosts=RetentionRule(count=9)), 3)
    with pytest.raises(NotAllowed, match="the kubelet evicts no pods") as refusal:
        back_up(etcdtui)
    assert 1 - cluster.hosts[NODE_2].disk.used_fraction > KUBELET_THRESHOLD
    assert "prune --yes" in refusal.value.hint
    etcdtui.complete(etcdtui.plan(PruneRequest()))
    back_up(etcdtui)


@CI
def test_restore_goes_on_without_a_fresh_backup_that_would_cross_the_threshold(simulate):
    cluster, etcdtui = simulate()
    back_up(etcdtui)
    leave_free(cluster, 15 * GIB)
    etcdtui.complete(etcdtui.plan_restore())
    assert "No fresh backup is taken" in etcdtui.user.messages[step_keys.FRESH_BACKUP]
    assert not any("DIRTY" in path for host in cluster.hosts.values() for path in host.files)


@CI
def test_replacement_can_go_on_without_a_backup_that_would_cross_the_threshold(simulate):
    cluster, etcdtui = simulate()
    leave_free(cluster, 15 * GIB)
    inject(cluster, "wiped", NODE_3)
    etcdtui.wait(600)
    plan = etcdtui.plan(ReplaceRequest(cluster.get_member_id(NODE_3)))
    assert "the kubelet evicts no pods" in " ".join(plan.reasons)
    etcdtui.complete(plan, User().answers("backup", UserChoice.SKIP))
    assert not list_snapshots(cluster)


def test_killed_pruning_is_not_offered_for_resuming(simulate):
    _, etcdtui = simulate()
    etcdtui.run(etcdtui.plan(PruneRequest()), User().kill_at("thin", StepState.RUNNING))
    assert etcdtui.operations.list_runs()[0].is_unfinished
    assert not etcdtui.operations.list_interrupted_runs()


def test_pruning_removes_an_empty_backup_directory_unless_it_is_new(simulate):
    _, etcdtui = simulate()
    parent = etcdtui.monitor.backup_locations.directory
    age_by_name = {"2026-01-01_020000-old": 3600, "2026-01-02_020000-new": 0, "notes": 3600}
    for name, age in age_by_name.items():
        (parent / name).mkdir(parents=True)
        os.utime(parent / name, (etcdtui.monitor.now() - age,) * 2)
    etcdtui.complete(etcdtui.plan(PruneRequest()))
    assert sorted(path.name for path in parent.iterdir()) == ["2026-01-02_020000-new", "notes"]
