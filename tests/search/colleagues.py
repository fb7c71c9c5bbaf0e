"""Colleagues who work on the same cluster, by hand or with an etcdtui of their own."""

from contextlib import suppress

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.states import UserChoice
from tests.search import by_hand, truth
from tests.sim.files import DATA, LAYOUT, MANIFESTS, STATIC_PODS, File
from tests.sim.program import Etcdtui
from tests.sim.shell import Shell

BACKUP_DIRECTORY = "/home/core/by-hand"
HESITATION_SECONDS = 300.0


class _ColleaguesShell(Shell):
    def record(self, *words):
        """Only etcdtui's changes are judged."""


def _list_backup_files(world):
    snapshots = sorted((world.directory / "backups").rglob("snapshot_2*.db"), key=lambda path: path.name)
    return [snapshots[-1], *snapshots[-1].parent.glob("*.tar.gz")] if snapshots else []


def can_restore_by_hand(world):
    """Nobody starts a restore beside a running script, or on top of one that has just been made."""
    cluster = world.cluster
    is_busy = any(job.state == "running" for host in cluster.hosts.values() for job in host.jobs.values())
    manifests = (host.files.get(MANIFESTS["etcd"]) for host in cluster.hosts.values())
    is_restored = any(manifest and manifest.restore for manifest in manifests)
    return not is_busy and not is_restored and bool(_list_backup_files(world))


def restore_by_hand(world, host):
    """Follow OpenShift's procedure up to its script, and leave the rest undone. Nobody looks at locks."""
    cluster = world.cluster
    others = [other for other in cluster.hosts.values() if other is not host]
    world.referee.note_deletion()  # the script replaces the old data of an earlier restore
    for other in truth.list_live_hosts(cluster):
        for pod in ("etcd",) if "only" in cluster.release.features else STATIC_PODS:
            if MANIFESTS[pod] in other.files:
                other.files.replace(MANIFESTS[pod], f"/root/{pod}-pod.yaml")
            other.pods.pop(pod, None)
        other.end_etcd(0)
        if other is not host and other.data:
            other.files.replace(DATA, f"{LAYOUT.data}-by-hand")
    by_hand.restart_api_servers(cluster)
    for path in _list_backup_files(world):
        host.files[f"{BACKUP_DIRECTORY}/{path.name}"] = File(path.read_bytes(), cluster.now)
    shell = _ColleaguesShell(cluster, host)
    shell.environment["ETCD_ETCDCTL_RESTORE_ENABLE_BUMP"] = "true"
    world.referee.note_manual_restore(host, [other for other in others if not other.is_on])
    shell.start(lambda: shell.run(("/usr/local/bin/cluster-restore.sh", BACKUP_DIRECTORY)))


def start_second_etcdtui(world):
    """It defragments a cluster with quorum. Otherwise it holds the locks at the question of a restore."""
    world.call_later(0, lambda: _work_with_second_etcdtui(world))


def _work_with_second_etcdtui(world):
    cluster = world.cluster
    options = {"intervals": world.intervals}
    program = Etcdtui(
        cluster, world.directory / f"colleague-{world.event_count}", link_interval=120, **options
    )

    def react(event):
        if isinstance(event, StepChanged) and event.choices:
            program.runtime.start_thread("user", lambda: answer(event))

    def answer(question):
        goes_on = question.gate is not None and procedure.kind == "defragment"
        program.runtime.sleep(5.0 if procedure.kind == "defragment" else HESITATION_SECONDS)
        choice = UserChoice.NO if UserChoice.NO in question.choices else UserChoice.PROCEED
        text = question.gate.phrase if question.gate else ""
        handle.answer(UserAnswer(choice if goes_on else UserChoice.STOP, text, question.step))

    with suppress(EtcdTuiError):
        if cluster.state and all(run.procedure.kind != "defragment" for run in world.runs.values()):
            for host in cluster.etcd.quorum.hosts:
                host.etcd.data.file_bytes = max(host.etcd.data.file_bytes, 100 << 20)
        request = (
            DefragmentRequest() if cluster.state else RestoreRequest(program.operations.survey_for_restore())
        )
        procedure = program.plan(request)
        world.log(f"a colleague has planned: {procedure.title}")
        world.referee.note_colleague(program.runtime, procedure)
        handle = program.operations.run(procedure, react)
        handle.wait(3600)
        if program.operations.can_resume(procedure.id):
            program.operations.abandon(program.operations.get_interruption(procedure.id), "It is not needed.")
        world.runs_of_absent_colleagues.add(procedure.id)
    program.kill()
