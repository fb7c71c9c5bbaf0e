"""A running control plane with a backup of the cluster that was installed at the same addresses before."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.backup_inventory import is_from_other_cluster
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.download_plan import DownloadRequest
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.shelved import packed
from tests.snapshotfiles import FORMER, OPENSHIFT
from tests.support.labs.restore import Typing, backed_up, planned
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.long]
STAMP = "2026-09-10_020000"


def known(watch: Watched, stamp: str) -> Backup:
    view = watch.cluster.refresh_backup_listings(GIVE_UP)
    return next(backup for backup in view.known_backups if backup.stamp == stamp)


def test_it_is_told_from_our_own_and_not_restored_also_while_the_api_is_down(tmp_path: Path) -> None:
    with Lab(keys=100) as lab:
        with watched(lab, tmp_path / "up") as watch:
            backed_up(watch, tmp_path / "up")
            view = watch.cluster.view()
            (own,) = view.known_backups
            assert own.manifest is not None and own.manifest.has_identity_from_snapshot
            told = ClusterVersion(own.manifest.openshift_id, own.manifest.openshift_version)
            assert told == view.openshift and is_from_other_cluster(view, own) is False

            layout = watch.cluster.get_layout("masternode1")
            folder = Path(layout.resolve(layout.backups))
            folder.mkdir(parents=True, exist_ok=True)
            (folder / f"snapshot_{STAMP}.db").write_bytes(OPENSHIFT)
            (folder / f"static_kuberesources_{STAMP}.tar.gz").write_bytes(packed())
            found = known(watch, STAMP).copies[0].file_set
            bring = Operations(watch.cluster, tmp_path / "up").plan(DownloadRequest(found.stamp, found.host))
            ended = Typing(watch, bring, Journal(tmp_path / "journal")).run()
            assert ended.ending is Ending.FAILED and f"OpenShift cluster {FORMER}" in ended.message
            assert is_from_other_cluster(watch.cluster.view(), known(watch, STAMP)) is True

        lab.run_action("api-down")
        # This state directory is empty, so the cluster's identity can only come from etcd.
        cluster = Cluster(clusters.load_config(lab.config).get_cluster(None), tmp_path / "down")
        with closing(cluster):
            cluster.start()
            watch = Watched(lab, cluster, tmp_path / "down")
            watch.until(lambda seen: seen.view.openshift == told)
            known(watch, STAMP)
            with pytest.raises(NotAllowed, match="is from another cluster"):
                planned(watch, backup=STAMP)
