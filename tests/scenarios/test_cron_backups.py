"""A backup without a manifest counts like one that etcdtui took: on a host, on this machine or in a store."""

from dataclasses import replace
from functools import partial

import pytest

from etcdtui.model.advice.backup_proposal import find_proposed_backup
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.cron_backups import take_cron_backup
from tests.sim.files import LAYOUT

PLACES = ("host", "here", "store")


@pytest.fixture
def start(simulate, tmp_path):
    """Return the cluster, etcdtui, and a function that leaves a cron job's backup in one place."""

    def start(**options):
        (tmp_path / "nas").mkdir()
        store = ConfiguredStore("nas", partial(DirectoryStore, "nas", tmp_path / "nas"))
        cluster, etcdtui = simulate(stores=(store,), **options)
        targets = {"host": None, "here": etcdtui.directory / "backups", "store": tmp_path / "nas/prod"}

        def take(place, host=NODE_2, **options):
            cluster.advance(120)
            target = targets[place]
            return take_cron_backup(cluster, host, copy_to=target, keep_on_host=not target, **options)

        return cluster, etcdtui, take

    return start


def survey(etcdtui):
    etcdtui.wait(60)
    return etcdtui.operations.survey_for_restore()


def overwrite_on_host(cluster, stamp, offset, length):
    files, path = cluster.hosts[NODE_2].files, f"{LAYOUT.backups}/snapshot_{stamp}.db"
    content = files[path].content
    files[path] = replace(files[path], content=content[:offset] + b"x" * length + content[offset + length :])


@pytest.mark.parametrize("place", PLACES)
def test_survey_reads_revision_and_members_and_proposes_the_newer_cron_backup(start, place):
    cluster, etcdtui, take = start()
    etcdtui.take_backup()
    cluster.put("/wanted/newer")
    revision, stamp = cluster.state.revision, take(place)
    view = survey(etcdtui).view
    backup = find_proposed_backup(view)
    assert (backup.stamp, backup.is_verified) == (stamp, False)
    assert revision <= backup.revision <= cluster.state.revision
    assert set(backup.member_ids) == {0xA1, 0xA2, 0xA3}
    assert is_from_other_cluster(view, backup) is False


def test_backup_with_an_unreadable_tree_is_not_proposed(start):
    cluster, etcdtui, take = start()
    older, newer = take("host"), take("host")
    overwrite_on_host(cluster, newer, 2 * 4096, 16)
    view = survey(etcdtui).view
    assert find_proposed_backup(view).stamp == older
    assert view.known_backups[0].is_damaged and view.known_backups[0].revision is None


def test_backup_on_a_host_that_is_off_is_not_proposed(start):
    cluster, etcdtui, take = start()
    older, _ = take("host", NODE_1), take("host", NODE_3)
    etcdtui.wait(60)
    cluster.hosts[NODE_3].power_off()
    view = survey(etcdtui).view
    assert len(view.known_backups) == 2 and find_proposed_backup(view).stamp == older


def test_later_backup_of_a_member_that_was_cut_off_is_not_proposed(start):
    cluster, etcdtui, take = start()
    cluster.hosts[NODE_3].is_partitioned = True
    cluster.put("/wanted/newer")
    complete, stale = take("host", NODE_1, force=True), take("host", NODE_3, force=True)
    view = survey(etcdtui).view
    assert view.known_backups[0].stamp == stale and find_proposed_backup(view).stamp == complete
