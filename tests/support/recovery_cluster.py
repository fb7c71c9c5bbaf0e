"""A cluster with a fake API and real backup files, in which recoveries are planned and run."""

import json
from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.local_files import compute_sha256
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, LocationView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.recover.plan import RecoverRequest
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view
from tests.support.objects import write_backup
from tests.support.prechecks.routine import make_verified_backup
from tests.support.prechecks.scenario import GateConfirmingUser
from tests.support.procedures.fakes import FakeContext, make_plan_without_history, run_procedure
from tests.support.shop_namespace import (
    SHOP,
    FakeObjectApi,
    make_stored_object,
    make_volume,
)

STAMP = "2026-09-21_020000"


class FakeRecoveryCluster(FakeContext):
    def __init__(self, directory):
        super().__init__()
        self.directory, self.api, self.journal = (
            directory,
            FakeObjectApi(make_volume()),
            Journal(directory / "journal"),
        )
        self.copies = {}
        self.back_up(SHOP)

    def get_api_client(self):
        return self.api

    def back_up(self, bodies, stamp=STAMP, **changes):
        paths = [
            self.directory / f"snapshot_{stamp}.db",
            self.directory / f"static_kuberesources_{stamp}.tar.gz",
        ]
        self.snapshot, old = paths[0], make_verified_backup().manifest
        values = {make_stored_object(body).key: json.dumps(body).encode() for body in bodies}
        written_snapshot, _ = write_backup(self.directory, values or {"/kubernetes.io/health": b""})
        written_snapshot.rename(self.snapshot)
        files = [
            replace(old.snapshot, name=path.name, sha256=compute_sha256(self.snapshot)) for path in paths
        ]
        manifest = replace(old, snapshot=files[0], resources=files[1], **changes)
        listed_files = [
            ListedFile("", str(self.directory), file.name, file.size, NOW - 7200) for file in files
        ]
        self.copies[stamp] = BackupCopy(LOCAL_MACHINE, group_files_into_sets(listed_files)[0], manifest)
        locations = (LocationView(LOCAL_MACHINE, Reading(tuple(self.copies.values()), NOW)),)
        self.current_view = make_healthy_view(locations=locations, api=make_api_reading(cluster_id="ours"))

    def plan(self, backup=STAMP, namespace="shop", **arguments):
        return make_plan_without_history(RecoverRequest(backup, namespace, **arguments), self)

    def run(self, procedure):
        return run_procedure(procedure, self.journal, context=self, user=GateConfirmingUser(), timeout=60)[0]

    def get_refusal_code(self, **arguments):
        with pytest.raises(NotAllowed) as refused:
            self.plan(**arguments)
        return refused.value.code

    def list_created(self):
        return [body["metadata"]["name"] for body in self.api.created]

    def reject(self, name, error):
        def admit(body):
            if body["metadata"]["name"] == name:
                raise error

        self.api.admit = admit


def list_names(result, outcome, reason=None):
    """Return the names of the objects with this outcome, and with this reason if one is given."""
    groups = [group for group in result.item_groups if group.outcome == outcome]
    return [name for group in groups if reason in (None, group.reason) for name in group.names]
