"""The NOSPACE plan predicts how much space it frees, and what to delete if that is not enough."""

import threading
from collections.abc import Callable
from dataclasses import replace
from unittest.mock import Mock

import pytest

from etcdtui.errors import Cancelled
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.storage.database_usage import KeyGroup, SpaceUsage
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.space_advice import advise_deletions
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import LocalWork
from etcdtui.procedures.repair.nospace_gain import (
    GAIN_LABEL,
    MEASURE_STEP_KEY,
    MEASURE_TIMEOUT,
    SNAPSHOT_START_TIMEOUT,
    TOO_LARGE_LABEL,
    predict_gain,
)
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from tests.support.clusters.views import MIB, NOW, make_endpoint, make_healthy_view, make_member_status
from tests.support.procedures.fakes import FakeContext, make_plan_without_history

REPORTS = KeyGroup(
    "scanreports.audit.example.com", "blue", 9, 95 * MIB, 0, "/kubernetes.io/a.b/scanreports/blue/"
)


def make_full_view(version: str = "3.5.21") -> ClusterView:
    sizes = {"db_size": 100 * MIB, "db_in_use": 98 * MIB, "quota": 100 * MIB, "version": version}
    alarm = ("memberID:161 alarm:NOSPACE ",)
    statuses = {
        n: Reading(replace(make_member_status(n), errors=alarm, **sizes), NOW - 0.5) for n in (1, 2, 3)
    }
    return replace(
        make_healthy_view(), endpoints=tuple(make_endpoint(n, status=item) for n, item in statuses.items())
    )


def make_usage(*groups: KeyGroup) -> SpaceUsage:
    return SpaceUsage(100 * MIB, 98 * MIB, groups)


class FakeMeasuringContext(FakeContext):
    """A context whose snapshot takes ``seconds`` to download."""

    def __init__(self, space: SpaceUsage, seconds: int = 0) -> None:
        super().__init__(make_full_view())
        self.space, self.seconds, self.elapsed = space, seconds, 0

    def measure_space(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> SpaceUsage:
        for second in range(self.seconds):
            self.elapsed = second
            progress("", self.elapsed, self.seconds)
            if cancelled():
                raise Cancelled("Stopped.")
        return self.space


def test_plan_suggests_what_to_delete_before_it_changes_anything() -> None:
    plan = make_plan_without_history(NospaceRequest(), FakeMeasuringContext(make_usage(REPORTS)))
    command = "oc delete scanreports.audit.example.com -n blue --all"
    assert plan.warning and plan.summary[0][0] == GAIN_LABEL
    assert command in dict(plan.summary).values()
    assert command in dict(plan.get_step("compact").gate.facts).values()
    assert not any("scanreports" in arg for step in plan.steps for arg in step.argv)


def test_plan_suggests_no_deletion_when_history_fills_the_database() -> None:
    space = make_usage(replace(REPORTS, live=10 * MIB, history=88 * MIB))
    plan = make_plan_without_history(NospaceRequest(), FakeMeasuringContext(space))
    assert space.size_after_defrag == 10 * MIB and "90M" in dict(plan.summary)[GAIN_LABEL]
    assert not plan.warning and TOO_LARGE_LABEL not in dict(plan.summary)


def test_plan_names_the_largest_group_when_enough_is_freed() -> None:
    space = make_usage(replace(REPORTS, live=82 * MIB, history=16 * MIB))
    plan = make_plan_without_history(NospaceRequest(), FakeMeasuringContext(space))
    assert dict(plan.summary)["Largest"] == f"{REPORTS.name}: 82M live, 16M of history"
    assert not plan.warning


def test_plan_gives_the_database_size_of_each_member() -> None:
    view = make_full_view()
    *others, third = view.endpoints
    status = replace(third.status, value=replace(third.status.value, db_size=99 * MIB))
    view = replace(view, endpoints=(*others, replace(third, status=status)))
    sizes = dict(make_plan_without_history(NospaceRequest(), FakeContext(view)).summary)["Database"]
    assert sorted(sizes.split(", ")) == ["100M on masternode1", "100M on masternode2", "99M on masternode3"]


def test_plan_has_the_same_steps_when_measuring_fails() -> None:
    failed = make_plan_without_history(NospaceRequest(), FakeContext(make_full_view()))
    measured = make_plan_without_history(NospaceRequest(), FakeMeasuringContext(make_usage(REPORTS)))
    assert [step.key for step in failed.steps] == [step.key for step in measured.steps]
    assert "2.0M" in dict(failed.summary)[GAIN_LABEL] and not failed.warning


@pytest.mark.parametrize(
    ("seconds", "most", "ends"),
    [(25, 25, True), (40, MEASURE_TIMEOUT, False), (600, SNAPSHOT_START_TIMEOUT + 1, False)],
)
def test_measuring_the_database_is_postponed_if_it_cannot_finish_in_time(
    seconds: int, most: float, ends: bool
) -> None:
    context = FakeMeasuringContext(make_usage(REPORTS), seconds)
    predicted = predict_gain(context, context.current_view, lambda: context.elapsed)
    assert context.elapsed <= most and ends == (not predicted.postponed)


def test_large_database_is_measured_in_a_step_that_suggests_deletions(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("etcdtui.procedures.repair.nospace_gain.SNAPSHOT_START_TIMEOUT", -1.0)
    context = FakeMeasuringContext(make_usage(REPORTS), seconds=600)
    plan = make_plan_without_history(NospaceRequest(), context)
    first, make_gate = plan.steps[0], plan.get_step("compact").make_gate
    assert (
        first.key == MEASURE_STEP_KEY
        and first.gate.optional
        and isinstance(first.action, LocalWork)
        and make_gate
    )
    assert TOO_LARGE_LABEL not in dict(make_gate(context).facts) and GAIN_LABEL in dict(
        make_gate(context).facts
    )
    report = Mock(cancelled=threading.Event())
    context.step_results[MEASURE_STEP_KEY] = first.action.run(context, report)
    assert report.report_progress.called
    assert "oc delete scanreports.audit.example.com -n blue --all" in dict(make_gate(context).facts).values()
    report.cancelled.set()
    with pytest.raises(Cancelled):
        first.action.run(context, report)
    assert first.action.run(FakeContext(make_full_view()), report).allowed, (
        "a failure must not hold up the repair"
    )


@pytest.mark.parametrize(
    ("group", "version", "command"),
    [
        (REPORTS, "3.5.1", f"etcdctl del --prefix -- '{REPORTS.prefix}'"),
        (replace(REPORTS, prefix=""), "3.5.1", ""),
        (
            replace(REPORTS, kind="secrets", namespace="openshift-etcd"),
            "3.5.1",
            "oc get secrets -n openshift-etcd",
        ),
        (replace(REPORTS, kind="persistentvolumeclaims"), "3.5.21", "oc get persistentvolumeclaims -n blue"),
        (replace(REPORTS, kind="secrets"), "3.5.1", "oc get secrets -n blue"),
        (replace(REPORTS, kind="nodes", namespace=""), "3.5.21", "oc get nodes"),
        (replace(REPORTS, kind="events", namespace="default"), "3.5.21", "oc delete events -n default --all"),
        (
            KeyGroup("x", "", 1, MIB, 0, "/a;b/", kubernetes=False),
            "3.5.21",
            "etcdctl del --prefix -- '/a;b/'",
        ),
        (KeyGroup("x", "", 1, MIB, 0, "/a\u200b/", kubernetes=False), "3.5.21", ""),
    ],
)
def test_delete_command_is_suggested_only_for_nonessential_objects(
    group: KeyGroup, version: str, command: str
) -> None:
    (deletion,) = advise_deletions(make_usage(group), assess_cluster_health(make_full_view(version)).members)
    assert deletion.command == command


def test_largest_object_groups_are_suggested_for_deletion_until_the_rest_fits_the_quota() -> None:
    groups = [replace(REPORTS, namespace=f"n{n}", live=(5 if n in (3, 7) else 1) * MIB) for n in range(90)]
    named = advise_deletions(make_usage(*groups), assess_cluster_health(make_full_view()).members)
    assert [item.group.namespace for item in named] == ["n3", "n7"]


def test_whole_resource_kind_is_suggested_for_cleanup_if_it_spans_many_namespaces() -> None:
    events = [replace(REPORTS, kind="events", namespace=f"n{n}", live=MIB) for n in range(94)]
    (named,) = advise_deletions(
        make_usage(replace(REPORTS, live=2 * MIB), *events), assess_cluster_health(make_full_view()).members
    )
    assert named.command == "oc get events -A"
