"""Offline commands use only the selected cluster's backups from a shared directory."""

import argparse

import pytest

from etcdtui.cli import main
from etcdtui.cli.cluster import list_backup_directories, load_cluster_config
from etcdtui.config.user import get_backups_directory, get_state_directory
from etcdtui.errors import ConfigError
from etcdtui.model.backups.verification import CheckOutcome
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, save_inventory
from etcdtui.procedures.backup import rehearsal
from etcdtui.stores.search import find_local_backups
from tests.support.backups.local_backups import write_local_copy
from tests.support.clusters.kubeconfig_home import home, write_clusters_toml  # noqa: F401
from tests.support.recorded_output import RECORDED_VERSIONS

OURS, THEIRS = "2026-11-23_020000", "2026-11-24_020000"
OWN = (Member(1, "master-0", ("https://192.0.2.1:2380",)),)
OTHERS = (Member(2, "master-0", ("https://192.0.2.2:2380",)),)


@pytest.fixture(autouse=True)
def shared_directory(home):  # noqa: F811
    directory = get_backups_directory("cluster")
    directory.mkdir(parents=True)
    for stamp, members in ((OURS, OWN), (THEIRS, OTHERS)):
        write_local_copy(directory, stamp, RECORDED_VERSIONS[0], members=members, cluster="cluster")


@pytest.fixture
def rehearsed(monkeypatch):
    names = []

    def rehearse(path, *_):
        names.append(path.name)
        return rehearsal.RehearsalResult(path, CheckOutcome.OK, "")

    monkeypatch.setattr(rehearsal, "rehearse_restore", rehearse)
    return names


def save_members(name):
    save_inventory(get_inventory_path(get_state_directory(), name), Inventory(members=MemberList(7, OWN)))


def find_stamp(stamp, **flags):
    return find_local_backups(stamp, lambda: list_backup_directories(argparse.Namespace(**flags), stamp))


def test_backup_in_a_shared_directory_is_found_only_if_it_has_the_selected_clusters_members(tmp_path):
    write_clusters_toml(tmp_path, "[clusters.live]")
    with pytest.raises(ConfigError):
        find_stamp(OURS, cluster="live")
    save_members("live")
    assert len(find_stamp(OURS, cluster="live")) == 1
    with pytest.raises(ConfigError):
        find_stamp(THEIRS, cluster="live")


@pytest.mark.parametrize("clusters", ["[clusters.live]", "[clusters.live]\n[clusters.stage]"])
def test_stamp_needs_no_selected_cluster_while_only_one_local_backup_has_it(tmp_path, clusters, rehearsed):
    write_clusters_toml(tmp_path, clusters)
    assert main.main(["rehearse", THEIRS]) == 0 and rehearsed == [f"snapshot_{THEIRS}.db"]
    get_backups_directory("other").mkdir()
    write_local_copy(get_backups_directory("other"), THEIRS, RECORDED_VERSIONS[0], cluster="other")
    with pytest.raises(ConfigError):
        find_stamp(THEIRS)


def test_last_without_a_cluster_offers_a_file_or_a_stamp(monkeypatch, capsys):
    monkeypatch.delenv("KUBECONFIG")
    assert main.main(["verify", "last"]) != 0
    assert "a file or a time stamp" in " ".join(capsys.readouterr().err.split())


def test_old_backup_directory_is_read_with_a_warning_while_the_clusters_members_are_unknown(capsys):
    (backup,) = find_stamp(THEIRS, kubeconfig="")
    assert str(backup.directory) in capsys.readouterr().err


@pytest.mark.parametrize("flags", [[], ["--context", "prod"]])
def test_backup_of_a_renamed_cluster_is_rehearsed(flags, rehearsed):
    save_members(load_cluster_config(argparse.Namespace()).name)
    assert main.main(["rehearse", OURS, *flags]) == 0
    assert rehearsed == [f"snapshot_{OURS}.db"]


def test_backup_taken_with_flags_is_rehearsed_after_the_cluster_is_configured(tmp_path, rehearsed):
    write_clusters_toml(tmp_path, f'[clusters.live]\nkubeconfig = "{tmp_path}/prod"')
    get_backups_directory("prod.invalid").mkdir()
    write_local_copy(
        get_backups_directory("prod.invalid"),
        "2026-11-01_020000",
        RECORDED_VERSIONS[0],
        cluster="prod.invalid",
    )
    assert main.main(["rehearse", "2026-11-01_020000", "--kubeconfig", str(tmp_path / "prod")]) == 0
    assert rehearsed == ["snapshot_2026-11-01_020000.db"]
