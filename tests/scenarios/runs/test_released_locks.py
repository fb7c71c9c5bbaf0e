"""The files that a released program left on a host keep others out, and let them take its run over."""

import json
import re
import zlib
from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.procedures import registry
from etcdtui.procedures.abandoning import choose_key_instead_of_resuming
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.locking.shared_record import unpack_record
from etcdtui.procedures.journal.reader import read_record
from etcdtui.procedures.restore.change_report import list_changes
from tests.sim.cluster import OPENSHIFT_ID
from tests.sim.jobs import HostLock
from tests.support.records import RELEASED

pytestmark = pytest.mark.tier("ci")
LOCKS = sorted(RELEASED.glob("runs-*/*.lock"))


def read_shared_file(lock_path):
    """Return ``lock.run`` with the simulated cluster's ID, and without the directories of the lab's hosts."""
    progress, _, packed = lock_path.with_suffix(".lock.run").read_bytes().partition(b"\n")
    record = re.sub(rb"/srv/lab/nodes/\w+", b"", zlib.decompress(packed))
    if lab_id := re.search(rb'"openshift_id": ?"([\w-]+)"', record):
        record = record.replace(lab_id[1], OPENSHIFT_ID.encode())
    return progress + b"\n" + zlib.compress(record)


def list_keys(procedure):
    """Leave out the upload to the lab's store, which the colleague has not configured."""
    return [step.key for step in procedure.steps if step.key != "store outside"]


def read_shared_record(cluster):
    lock = next(host.lock for host in cluster.hosts.values())
    return unpack_record(lock.shared.partition(b"\n")[2])


def list_moves(run):
    """Return from where to where the undo takes the files to have moved."""
    moves = (f"{change.host} {change.path} {change.moved_to}" for change in list_changes(run) if change.path)
    return [re.sub(r"/srv/lab/nodes/\w+", "", move) for move in moves]


@pytest.mark.parametrize("path", LOCKS, ids=lambda path: f"{path.parent.name}-{path.stem}")
def test_released_lock_is_respected_and_then_taken_over_with_its_version_and_changes(simulate, path):
    cluster, etcdtui = simulate()
    operations, shared = etcdtui.operations, read_shared_file(path)
    _run, _since, fields = path.read_text().strip().split(", ", 2)
    for host in cluster.hosts.values():
        host.lock = HostLock(path.stem, int(cluster.now), int(cluster.now), fields, shared)
    etcdtui.wait(30)
    with pytest.raises(NotAllowed, match="root@bastion") as refusal:
        operations.find_foreign_run()
    assert refusal.value.code is Refusal.LOCKED

    etcdtui.wait(LOCK_STALE_SECONDS)
    foreign, step_title = operations.find_foreign_run(), json.loads(shared.partition(b"\n")[0])["step"]
    assert step_title in foreign.message
    run = etcdtui.journal.read_run(operations.take_over(foreign, foreign.takeover_phrase).id)
    assert set(cluster.lock_holders.values()) == {run.id}
    own_run, record = read_record(path.with_suffix(".jsonl")), read_shared_record(cluster)
    assert run.version == record.version == own_run.version
    assert choose_key_instead_of_resuming(run) is choose_key_instead_of_resuming(own_run)
    assert list_keys(run) == list_keys(own_run)
    assert list(record.step_keys) == [step.key for step in run.steps]
    # The first machine's journal goes on after the record that it sent to the hosts.
    sent_at = unpack_record(shared.partition(b"\n")[2]).entries[-1].at
    earlier_entries = tuple(entry for entry in own_run.entries if entry.at <= round(sent_at, 3))
    assert list_moves(run) == list_moves(replace(own_run, entries=earlier_entries))

    plan = registry.rebuild_procedure(run)
    own, taken = build_history(own_run.entries), build_history(run.entries)
    earlier_steps = plan.steps[: [step.title for step in plan.steps].index(step_title)]
    keys = [step.key for step in earlier_steps if not step.local_until]
    assert keys
    for step, own_step in zip(map(taken.get_step, keys), map(own.get_step, keys), strict=True):
        assert (step.state, step.statuses, *step.facts) == (
            own_step.state,
            own_step.statuses,
            *own_step.facts,
        )
