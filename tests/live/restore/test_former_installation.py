"""A running control plane with a backup of the cluster that was installed at the same addresses before."""

from contextlib import closing
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.backups.local_backups import make_reproducible_resources_archive
from tests.support.backups.snapshot_files import OPENSHIFT_SNAPSHOT, SNAPSHOT_OPENSHIFT_ID
from tests.support.labs.restore_runs import PhraseTypingRun, plan_lab_restore, take_lab_backup
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live
STAMP = "2026-09-10_020000"


def find_backup(monitor: LabMonitor, stamp: str) -> Backup:
    view = monitor.cluster.refresh_backup_listings(WAIT_TIMEOUT)
    return next(backup for backup in view.known_backups if backup.stamp == stamp)


def test_backup_of_a_former_installation_is_not_restored_even_without_the_api(tmp_path: Path) -> None:
    with Lab(keys=100) as lab:
        with monitor_lab(lab, tmp_path / "up") as monitor:
            take_lab_backup(monitor, tmp_path / "up")
            view = monitor.cluster.view()
            (own_backup,) = view.known_backups
            assert own_backup.manifest is not None and own_backup.manifest.has_identity_from_snapshot
            identity = ClusterVersion(own_backup.manifest.openshift_id, own_backup.manifest.openshift_version)
            assert identity == view.openshift and is_from_other_cluster(view, own_backup) is False

            layout = monitor.cluster.get_layout("masternode1")
            directory = Path(layout.resolve(layout.backups))
            directory.mkdir(parents=True, exist_ok=True)
            (directory / f"snapshot_{STAMP}.db").write_bytes(OPENSHIFT_SNAPSHOT)
            (directory / f"static_kuberesources_{STAMP}.tar.gz").write_bytes(
                make_reproducible_resources_archive()
            )
            file_set = find_backup(monitor, STAMP).copies[0].file_set
            download_plan = Operations(monitor.cluster, tmp_path / "up").plan(
                DownloadRequest(file_set.stamp, file_set.host)
            )
            finished = PhraseTypingRun(monitor, download_plan, Journal(tmp_path / "journal")).run()
            assert (
                finished.ending is Ending.FAILED
                and f"OpenShift cluster {SNAPSHOT_OPENSHIFT_ID}" in finished.message
            )
            assert is_from_other_cluster(monitor.cluster.view(), find_backup(monitor, STAMP)) is True

        lab.run_action("api-down")
        # This state directory is empty, so the cluster's identity can only come from etcd.
        cluster = Cluster(clusters.load_config(lab.config).get_cluster(None), tmp_path / "down")
        with closing(cluster):
            cluster.start()
            monitor = LabMonitor(lab, cluster, tmp_path / "down")
            monitor.wait_until(lambda observed: observed.view.openshift == identity)
            find_backup(monitor, STAMP)
            with pytest.raises(NotAllowed, match="from another cluster"):
                plan_lab_restore(monitor, backup=STAMP)
