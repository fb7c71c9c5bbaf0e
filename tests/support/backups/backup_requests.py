"""Turns a backup request into a plan, for a healthy cluster with the given stores."""

from dataclasses import replace

from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.stores.backup_locations import ConfiguredStore
from tests.support.backups.backup_sandbox import sandbox as sandbox  # a fixture
from tests.support.backups.backup_scenarios import LOCATIONS, fail_if_store_is_opened, make_stable_api
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext, make_plan_without_history


def plan_backup_request(request: BackupRequest, *stores: str, view: ClusterView | None = None) -> Procedure:
    context = FakeContext(view or make_healthy_view(api=make_stable_api()))
    context.backup_locations = replace(
        LOCATIONS, stores=tuple(ConfiguredStore(name, fail_if_store_is_opened) for name in stores)
    )
    return make_plan_without_history(request, context)
