"""One plan for each variant of a restore, including a quorum restore and an undo."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore.decision import OldData, OldFile
from etcdtui.procedures.restore.undo import undo_plan
from tests.support.clusters.views import make_healthy_view, make_host_view
from tests.support.restore import etcd_only_release, quorum_builders
from tests.support.restore.builders import (
    NOW,
    make_backup_copy,
    make_move_back_plan,
    make_restore_plan,
    make_restore_survey,
    make_view_without_quorum,
)


def generate_restore_variants() -> Iterator[tuple[str, Procedure]]:
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    yield "from a backup", restore_plan
    healthy_survey = make_restore_survey(
        make_backup_copy(version="4.15.1", dirty=True), view=make_healthy_view()
    )
    yield "with risks to accept", make_restore_plan(healthy_survey, backup=make_backup_copy().file_set.stamp)
    yield (
        "without an API",
        make_restore_plan(
            make_restore_survey(make_backup_copy(), view=make_view_without_quorum(api_configured=False))
        ),
    )
    silent = Reading[float](None, None, SourceFailure(Fault.SILENT, "No answer."), NOW - 60)
    hosts = (make_host_view(1), replace(make_host_view(2), link=silent), make_host_view(3))
    yield (
        "with a host that is off",
        make_restore_plan(
            make_restore_survey(
                make_backup_copy(), view=make_view_without_quorum(hosts=hosts), reports={2: "No answer."}
            )
        ),
    )
    yield "since 4.18", etcd_only_release.make_etcd_only_plan()
    yield (
        "quorum restore",
        quorum_builders.make_quorum_plan(quorum_builders.make_quorum_survey(900, 950, 900)),
    )
    yield "from a survivor's database", quorum_builders.make_quorum_plan(make_restore_survey())
    undo = make_move_back_plan(restore_plan.decision)
    yield "undone", undo
    old_data = OldData((OldFile("masternode1", "/old/snap/db"),), (), last_revision=900, had_quorum=False)
    decision = replace(undo.decision, second_restore=replace(restore_plan.decision, old_data=old_data))
    yield "undone by a restore", undo_plan.build(undo.id, undo.cluster, decision)


RESTORE_VARIANTS = dict(generate_restore_variants())
