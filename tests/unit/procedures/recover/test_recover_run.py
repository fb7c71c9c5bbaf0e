"""Planning and running a recovery against a fake API."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui.cli.runs.plan_text import print_plan
from etcdtui.errors import DatabaseFull, InvalidObject, NotAllowed, WriteUnconfirmed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures import registry
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.recover.decision import Disposition
from etcdtui.procedures.states import Ending, GateKind
from etcdtui.remote.kubernetes.api_errors import ApiRequest, make_status_error
from etcdtui.remote.kubernetes.redaction import redact_object_contents
from tests.support.prechecks.scenario import GateConfirmingUser
from tests.support.procedures.fakes import run_procedure
from tests.support.recovery_cluster import STAMP
from tests.support.shop_namespace import (
    CLAIM,
    NAMESPACE,
    PASSWORD,
    SECRET,
    SHOP,
    find_path,
    make_object,
    make_stored_object,
    make_volume,
)

DELETED = {"deletionTimestamp": "2026-09-21T03:00:00Z"}


def test_namespace_is_recovered_in_order_after_its_name_is_typed(cluster):
    procedure = cluster.plan()
    assert (procedure.steps[0].gate.kind, procedure.steps[0].gate.phrase) == (GateKind.PHRASE, "shop")
    assert not cluster.api.created and not cluster.api.patches
    finished = cluster.run(procedure)
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")
    assert cluster.list_created() == ["shop", "reader", "db", "data", "web", "one"]
    assert [path for path, _ in cluster.api.patches] == [find_path(make_volume())]
    assert cluster.get_refusal_code() is Refusal.NOTHING_TO_DO


@pytest.mark.parametrize(
    "choice", [{"object_filter": "secret/db"}, {"namespace": "", "keys": (make_stored_object(SECRET).key,)}]
)
def test_recovering_a_single_object_also_creates_its_missing_namespace(cluster, choice):
    cluster.run(cluster.plan(**choice))
    assert cluster.list_created() == ["shop", "db"]


def test_object_created_after_planning_is_not_overwritten(cluster):
    procedure, newer = cluster.plan(), make_object("Secret", "db", data={})
    cluster.api.objects[find_path(newer)] = newer
    assert cluster.run(procedure).ending is Ending.DONE
    assert cluster.api.objects[find_path(newer)] is newer


def test_pvc_is_not_created_if_its_volume_is_taken_after_planning(cluster):
    procedure = cluster.plan()
    cluster.api.objects[find_path(make_volume())] = make_volume(claim="other")
    assert cluster.run(procedure).incomplete
    assert "data" not in cluster.list_created() and not cluster.api.patches


def test_pvc_that_is_allowed_a_new_volume_causes_a_warning_and_an_incomplete_recovery(cluster):
    cluster.api.objects.clear()
    procedure = cluster.plan(allow_new_volumes=True)
    assert CLAIM["spec"]["volumeName"] in procedure.warning
    assert cluster.run(procedure).incomplete and "data" in cluster.list_created()


@pytest.mark.parametrize(
    "error", [InvalidObject("webhook says no"), WriteUnconfirmed("", reason="webhook says no")]
)
def test_rejected_object_is_reported_and_the_others_are_still_created(cluster, error):
    cluster.reject("db", error)
    finished = cluster.run(cluster.plan())
    assert finished.ending is Ending.DONE and finished.incomplete
    assert "webhook says no" in finished.next_steps[0]
    assert cluster.list_created() == ["shop", "reader", "data", "web", "one"]


def test_full_database_fails_the_whole_run(cluster):
    procedure = cluster.plan()
    cluster.reject("db", DatabaseFull("etcd is full."))
    finished = cluster.run(procedure)
    assert finished.ending is Ending.FAILED and "etcd is full" in finished.message
    assert "web" not in cluster.list_created()


def test_step_warns_if_the_api_rejects_an_object(cluster):
    cluster.reject("db", InvalidObject("webhook says no"))
    _, user = run_procedure(
        cluster.plan(), cluster.journal, context=cluster, user=GateConfirmingUser(), timeout=60
    )
    warned = [event for event in user.events if isinstance(event, StepChanged) and event.warning]
    assert [(event.step, event.warning) for event in warned] == [("create settings", "1 refused.")]


def test_recovery_stops_if_the_api_rejects_the_namespace(cluster):
    cluster.reject("shop", InvalidObject("webhook says no"))
    assert cluster.run(cluster.plan()).ending is not Ending.DONE and not cluster.list_created()


def test_redaction_keeps_the_error_text_between_two_quoted_values():
    redacted = redact_object_contents(
        'spec.clusterIPs: []string{"10.0.0.7"}: already allocated, spec.ports: []int{1}: taken', {}
    )
    assert "already allocated" in redacted and "10.0.0.7" not in redacted


def test_run_fails_and_the_plan_warns_if_the_only_object_is_rejected(cluster):
    cluster.api.objects[find_path(NAMESPACE)] = NAMESPACE
    cluster.reject("db", InvalidObject("webhook says no"))
    procedure = cluster.plan(object_filter="secret")
    assert procedure.warning and "webhook says no" in " ".join(procedure.reasons)
    finished = cluster.run(procedure)
    assert (finished.ending, finished.code) == (Ending.FAILED, Refusal.ALL_REFUSED)


@pytest.mark.parametrize(
    "echo",
    [
        PASSWORD,
        SECRET["data"]["password"],
        PASSWORD[:13],
        json.dumps(SECRET),
        json.dumps(SECRET)[:-9],
        f"[{' '.join(map(str, PASSWORD.encode()))}]",
    ],
)
def test_secret_quoted_in_an_api_error_is_not_written_to_the_journal(cluster, echo):
    status = json.dumps({"message": f"policy p7 denies {echo}"}).encode()
    request = ApiRequest("create", "/api/v1/namespaces/shop/secrets", (1, 1), SECRET)
    cluster.reject("db", make_status_error("api", "kubeconfig", request, 400, status))
    cluster.run(cluster.plan())
    (journal,) = (path.read_text() for path in Path(cluster.directory, "journal").glob("*.jsonl"))
    assert "policy p7 denies" in journal
    assert not [
        piece for piece in ("horse", SECRET["data"]["password"][:12], "99 111 114") if piece in journal
    ]


@pytest.mark.parametrize("changed", [False, True])
def test_interrupted_run_resumes_only_if_the_snapshot_is_unchanged(cluster, changed):
    procedure = cluster.plan()
    cluster.reject("web", NotAllowed("The run ends here."))
    cluster.run(procedure)
    cluster.api.admit = lambda body: None
    if changed:
        cluster.snapshot.write_text("another")
    finished = cluster.run(registry.rebuild_for_resume(cluster.journal.read_run(procedure.id)))
    assert finished.code is (Refusal.FILE_CHANGED if changed else None)
    assert cluster.list_created() == ["shop", "reader", "db", "data", *(() if changed else ("web", "one"))]


def test_plan_uses_the_newest_backup_that_contains_the_namespace_if_none_is_named(cluster):
    cluster.back_up([], "2026-09-21_040000")
    cluster.back_up([make_object("Namespace", "shop", DELETED)], "2026-09-21_030000")
    assert cluster.plan("").decision.source.stamp == STAMP
    assert cluster.get_refusal_code(backup="", namespace="typo") is Refusal.DATA_MISSING
    for backup in ("", STAMP):
        with pytest.raises(NotAllowed, match=r"Did you mean shop\?"):
            cluster.plan(backup, "sho")


@pytest.mark.parametrize(
    ("fault", "code"),
    [
        (lambda context: context.back_up(SHOP, openshift_id="theirs"), Refusal.OTHER_CLUSTER),
        (lambda context: context.back_up([]), Refusal.DATA_MISSING),
        (lambda context: context.snapshot.unlink(), Refusal.FILE_CHANGED),
        (lambda context: context.api.kinds.clear(), Refusal.NO_API),
        (
            lambda context: context.api.objects.update(
                {find_path(NAMESPACE): make_object("Namespace", "shop", DELETED)}
            ),
            Refusal.NAMESPACE_TERMINATING,
        ),
    ],
)
def test_plan_is_refused_if_the_backup_or_the_cluster_is_unusable(cluster, fault, code):
    fault(cluster)
    assert cluster.get_refusal_code() is code


@pytest.mark.parametrize("number", [124, pytest.param(5000, marks=pytest.mark.tier("all"))])
def test_plan_of_many_objects_fits_a_small_screen(cluster, number, capsys):
    kinds = ("Secret", "ConfigMap", "Service", "Deployment", "Role", "Widget", "RoleBinding", "Event")
    cluster.back_up([*SHOP, *(make_object(kinds[n % len(kinds)], f"object-{n}") for n in range(number))])
    procedure = cluster.plan()
    print_plan(procedure)
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) < 24 and max(map(len, lines)) <= 80
    assert cluster.api.reads < 30
    assert cluster.run(procedure).ending is Ending.DONE
    assert len(cluster.api.created) == len(
        registry.rebuild_procedure(cluster.journal.read_run(procedure.id)).decision.list_items(
            Disposition.CREATE
        )
    )


def test_plan_warns_about_a_missing_permission_in_a_namespace_that_does_not_exist_yet(cluster):
    def post_review(path, body, timeout):
        request = body["spec"]["resourceAttributes"]
        is_denied = (request["verb"], request["resource"]) in (("*", "*"), ("create", "secrets"))
        return {"status": {"allowed": not is_denied}}

    cluster.get_login_client = lambda: SimpleNamespace(post_review=post_review)
    assert cluster.plan().warning.startswith("Your login may not create secrets -n shop. ")
