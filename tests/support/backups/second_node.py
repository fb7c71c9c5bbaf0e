"""Turns a backup request into a plan, for a healthy cluster with the given stores."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.stores.backup_locations import ConfiguredStore
from tests.procedures import FakeWorld, plan_of
from tests.support.backups.copies import ground as ground  # a fixture
from tests.support.backups.plan import LOCATIONS, never, quiet
from tests.views import healthy


def asked(request: BackupRequest, *stores: str, view: ClusterView | None = None) -> Procedure:
    context = FakeWorld(view or healthy(api=quiet()))
    context.backup_locations = replace(LOCATIONS, stores=tuple(ConfiguredStore(n, never) for n in stores))
    return plan_of(request, context)
