"""Planning and running a recovery against a fake API."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.cli.runs.plan_text import print_plan
from etcdtui.errors import DatabaseFull, InvalidObject, NotAllowed, WriteUnconfirmed
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import compute_sha256
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, LocationView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures import registry
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.recover import plan, steps
from etcdtui.procedures.recover.decision import Disposition
from etcdtui.procedures.recover.plan import RecoverRequest
from etcdtui.procedures.states import Ending, GateKind
from etcdtui.remote.kubernetes.api_errors import ApiRequest, make_status_error
from etcdtui.remote.kubernetes.redaction import redact_object_contents
from tests.procedures import FakeWorld, plan_of, run
from tests.support.prechecks.routine import make_verified_backup
from tests.support.prechecks.scene import Confirmer
from tests.support.recovering import (
    CLAIM,
    NAMESPACE,
    PASSWORD,
    SECRET,
    SHOP,
    StoringApi,
    find_path,
    make,
    make_volume,
    store,
)
from tests.views import NOW, api, healthy

STAMP = "2026-09-21_020000"
DELETED = {"deletionTimestamp": "2026-09-21T03:00:00Z"}


class World(FakeWorld):
    def __init__(self, folder):
        super().__init__()
        self.folder, self.api, self.journal = folder, StoringApi(make_volume()), Journal(folder / "journal")
        self.contents, self.copies = {}, {}
        self.back_up(SHOP)

    def get_api_client(self):
        return self.api

    def back_up(self, bodies, stamp=STAMP, **changes):
        paths = [self.folder / f"snapshot_{stamp}.db", self.folder / f"static_kuberesources_{stamp}.tar.gz"]
        self.snapshot, old = paths[0], make_verified_backup().manifest
        self.snapshot.write_text(stamp)
        self.contents[self.snapshot] = bodies
        files = [
            replace(old.snapshot, name=path.name, sha256=compute_sha256(self.snapshot)) for path in paths
        ]
        manifest = replace(old, snapshot=files[0], resources=files[1], **changes)
        found = [ListedFile("", str(self.folder), file.name, file.size, NOW - 7200) for file in files]
        self.copies[stamp] = BackupCopy(LOCAL_MACHINE, group_files_into_sets(found)[0], manifest)
        places = (LocationView(LOCAL_MACHINE, Reading(tuple(self.copies.values()), NOW)),)
        self.shown = healthy(locations=places, api=api(cluster_id="ours"))

    def read_objects(self, snapshot, resources, select, cancelled=None):
        return (one for one in map(store, self.contents[snapshot]) if select(one.name))

    def plan(self, backup=STAMP, namespace="shop", **arguments):
        return plan_of(RecoverRequest(backup, namespace, **arguments), self)

    def run(self, procedure):
        return run(procedure, self.journal, context=self, human=Confirmer(), within=60)[0]

    def refuse(self, **arguments):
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


@pytest.fixture
def world(tmp_path, monkeypatch):
    made = World(tmp_path)
    for module in (plan, steps):
        monkeypatch.setattr(module, "read_objects", made.read_objects)
    return made


def test_namespace_comes_back_in_order_after_its_name_is_typed(world):
    procedure = world.plan()
    assert (procedure.steps[0].gate.kind, procedure.steps[0].gate.phrase) == (GateKind.PHRASE, "shop")
    assert not world.api.created and not world.api.patches
    finished = world.run(procedure)
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")
    assert world.list_created() == ["shop", "reader", "db", "data", "web", "one"]
    assert [path for path, _ in world.api.patches] == [find_path(make_volume())]
    assert world.refuse() is Refusal.NOTHING_TO_DO


@pytest.mark.parametrize(
    "choice", [{"object_filter": "secret/db"}, {"namespace": "", "keys": (store(SECRET).key,)}]
)
def test_single_object_brings_its_missing_namespace(world, choice):
    world.run(world.plan(**choice))
    assert world.list_created() == ["shop", "db"]


def test_object_that_appears_after_the_plan_is_not_overwritten(world):
    procedure, newer = world.plan(), make("Secret", "db", data={})
    world.api.objects[find_path(newer)] = newer
    assert world.run(procedure).ending is Ending.DONE
    assert world.api.objects[find_path(newer)] is newer


def test_claim_is_refused_if_its_volume_goes_after_the_plan(world):
    procedure = world.plan()
    world.api.objects[find_path(make_volume())] = make_volume(claim="other")
    assert world.run(procedure).incomplete
    assert "data" not in world.list_created() and not world.api.patches


def test_claim_without_volume_warns_and_ends_partly(world):
    world.api.objects.clear()
    procedure = world.plan()
    assert CLAIM["spec"]["volumeName"] in procedure.warning
    assert world.run(procedure).incomplete and "data" in world.list_created()


@pytest.mark.parametrize("error", [InvalidObject("webhook says no"), WriteUnconfirmed("webhook says no")])
def test_refused_object_is_reported_and_the_others_go_on(world, error):
    world.reject("db", error)
    finished = world.run(world.plan())
    assert finished.ending is Ending.DONE and finished.incomplete
    assert "webhook says no" in finished.next_steps[0]
    assert world.list_created() == ["shop", "reader", "data", "web", "one"]


def test_full_database_ends_the_run_and_blames_no_object(world):
    procedure = world.plan()
    world.reject("db", DatabaseFull("etcd is full."))
    finished = world.run(procedure)
    assert finished.ending is Ending.FAILED and "etcd is full" in finished.message
    assert "web" not in world.list_created()


def test_step_warns_if_an_object_is_refused(world):
    world.reject("db", InvalidObject("webhook says no"))
    _, human = run(world.plan(), world.journal, context=world, human=Confirmer(), within=60)
    warned = [event for event in human.events if isinstance(event, StepChanged) and event.warning]
    assert [(event.step, event.warning) for event in warned] == [("create settings", "1 refused.")]


def test_run_stops_if_the_namespace_is_refused(world):
    world.reject("shop", InvalidObject("webhook says no"))
    assert world.run(world.plan()).ending is not Ending.DONE and not world.list_created()


def test_refusal_keeps_its_reasons_between_two_structures():
    said = redact_object_contents(
        'spec.clusterIPs: []string{"10.0.0.7"}: already allocated, spec.ports: []int{1}: taken', {}
    )
    assert "already allocated" in said and "10.0.0.7" not in said


def test_run_fails_if_its_only_object_is_refused_as_in_the_dry_run(world):
    world.api.objects[find_path(NAMESPACE)] = NAMESPACE
    world.reject("db", InvalidObject("webhook says no"))
    procedure = world.plan(object_filter="secret")
    assert procedure.warning and "webhook says no" in " ".join(procedure.reasons)
    finished = world.run(procedure)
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
def test_journal_holds_no_secret_that_a_refusal_quotes(world, echo):
    status = json.dumps({"message": f"policy p7 denies {echo}"}).encode()
    request = ApiRequest("create", "/api/v1/namespaces/shop/secrets", (1, 1), SECRET)
    world.reject("db", make_status_error("api", "kubeconfig", request, 400, status))
    world.run(world.plan())
    (journal,) = (path.read_text() for path in Path(world.folder, "journal").glob("*.jsonl"))
    assert "policy p7 denies" in journal
    assert not [
        piece for piece in ("horse", SECRET["data"]["password"][:12], "99 111 114") if piece in journal
    ]


@pytest.mark.parametrize("changed", [False, True])
def test_interrupted_run_resumes_only_with_the_same_file(world, changed):
    procedure = world.plan()
    world.reject("web", NotAllowed("The run ends here."))
    world.run(procedure)
    world.api.admit = lambda body: None
    if changed:
        world.snapshot.write_text("another")
    finished = world.run(registry.rebuild_for_resume(world.journal.read_run(procedure.id)))
    assert finished.code is (Refusal.FILE_CHANGED if changed else None)
    assert world.list_created() == ["shop", "reader", "db", "data", *(() if changed else ("web", "one"))]


def test_plan_without_a_stamp_takes_the_newest_backup_with_the_namespace(world):
    world.back_up([], "2026-09-21_040000")
    world.back_up([make("Namespace", "shop", DELETED)], "2026-09-21_030000")
    assert world.plan("").decision.source.stamp == STAMP
    assert world.refuse(backup="", namespace="typo") is Refusal.DATA_MISSING


@pytest.mark.parametrize(
    ("fault", "code"),
    [
        (lambda context: context.back_up(SHOP, openshift_id="theirs"), Refusal.OTHER_CLUSTER),
        (lambda context: context.back_up([]), Refusal.DATA_MISSING),
        (lambda context: context.snapshot.unlink(), Refusal.FILE_CHANGED),
        (lambda context: context.api.kinds.clear(), Refusal.NO_API),
        (
            lambda context: context.api.objects.update(
                {find_path(NAMESPACE): make("Namespace", "shop", DELETED)}
            ),
            Refusal.NAMESPACE_TERMINATING,
        ),
    ],
)
def test_plan_is_refused_after_a_fault(world, fault, code):
    fault(world)
    assert world.refuse() is code


@pytest.mark.parametrize("number", [124, 5000])
def test_plan_of_many_objects_fits_a_small_screen(world, number, capsys):
    kinds = ("Secret", "ConfigMap", "Service", "Deployment", "Role", "Widget", "RoleBinding", "Event")
    world.back_up([*SHOP, *(make(kinds[n % len(kinds)], f"object-{n}") for n in range(number))])
    procedure = world.plan()
    print_plan(procedure, as_json=False)
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) < 24 and max(map(len, lines)) <= 80
    assert world.api.reads < 30
    assert world.run(procedure).ending is Ending.DONE
    assert len(world.api.created) == len(
        registry.rebuild_procedure(world.journal.read_run(procedure.id)).decision.list_items(
            Disposition.CREATE
        )
    )
