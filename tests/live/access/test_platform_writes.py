"""etcdtui's writes to a running platform: objects through its API, and locks on its hosts."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import AlreadyExists, Conflict, InvalidObject, NotFound, Unreachable, WriteUnconfirmed
from etcdtui.openshift import machine_api, operators, quorum_guard
from etcdtui.openshift.operators import OPERATOR_PATHS, parse_rollout
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending
from etcdtui.remote import lock
from etcdtui.remote.lock import LockClaim, LockResult
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.procedures.fakes import make_command_step, make_procedure, run_procedure
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]

ETCD = OPERATOR_PATHS["etcd"]
NODE = "masternode3"
INTERVALS = Intervals(rollout_timeout=0.0)


@pytest.fixture(scope="module")
def monitor(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LabMonitor]:
    with Lab(keys=50, pace=0.05) as lab:
        # Beside a slow login the API would be tried, which adds commands to the log.
        text = lab.config.read_text()
        lab.config.write_text(text.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        with monitor_lab(lab, tmp_path_factory.mktemp("state")) as lab_monitor:
            yield lab_monitor


def test_turning_the_quorum_guard_off_and_on_preserves_other_config_overrides(monitor: LabMonitor) -> None:
    api = monitor.cluster.get_api_client()
    api.patch(ETCD, {"spec": {"unsupportedConfigOverrides": {"other": 1}}})
    before = api.get(ETCD)["spec"]["unsupportedConfigOverrides"]
    api.patch(ETCD, quorum_guard.build_disable_patch())
    assert quorum_guard.is_disabled(api.get(ETCD))
    api.patch(ETCD, quorum_guard.build_enable_patch(before))
    after = api.get(ETCD)
    assert not quorum_guard.is_disabled(after)
    assert after["spec"]["unsupportedConfigOverrides"] == {"other": 1}
    api.patch(ETCD, quorum_guard.build_enable_patch(None))
    written = [r.command for r in monitor.cluster.command_log() if r.command.startswith("oc ")]
    assert len(written) == 4
    assert all(line.startswith("oc patch etcd/cluster --type=merge -p ") for line in written)


def test_api_object_is_not_deleted_on_a_uid_mismatch_or_in_a_dry_run(monitor: LabMonitor) -> None:
    api = monitor.cluster.get_api_client()
    path = operators.build_secret_path(operators.list_node_secret_names(NODE)[0])
    uid = api.get(path)["metadata"]["uid"]
    with pytest.raises(Conflict, match="the object has changed"):
        api.delete(path, {"preconditions": {"uid": "another"}})
    api.delete(path, dry_run=True)
    api.delete(path, {"preconditions": {"uid": uid}}, dry_run=True)
    assert api.get(path)["metadata"]["uid"] == uid
    with pytest.raises(NotFound, match="has no secret/etcd-peer-nobody"):
        api.delete(operators.build_secret_path("etcd-peer-nobody"))


def test_api_accepts_the_replacement_machine_and_rejects_invalid_variants(monitor: LabMonitor) -> None:
    api = monitor.cluster.get_api_client()
    machines = api.get_list(machine_api.MACHINES_PATH)
    old = next(machine for machine in machines if machine_api.parse_machine(machine).node == NODE)
    assert old is not None
    new = machine_api.build_replacement_manifest(old, [str(m["metadata"]["name"]) for m in machines])
    created = api.create(machine_api.MACHINES_PATH, new, dry_run=True)
    assert created["metadata"]["name"].endswith("-master-3")
    assert len(api.get_list(machine_api.MACHINES_PATH)) == 3
    with pytest.raises(AlreadyExists, match="already exists"):
        api.create(
            machine_api.MACHINES_PATH,
            new | {"metadata": new["metadata"] | {"name": machines[0]["metadata"]["name"]}},
        )
    with pytest.raises(InvalidObject, match=r"refuses to create machine/\S+-master-3: .*providerSpec"):
        api.create(machine_api.MACHINES_PATH, new | {"spec": {}})


def test_forced_redeployment_reports_progress_until_it_completes(monitor: LabMonitor) -> None:
    api = monitor.cluster.get_api_client()
    path = OPERATOR_PATHS["kubescheduler"]
    before = parse_rollout(api.get(path))
    assert before.is_complete
    reason = f"recovery-{monitor.cluster.now()}"
    api.patch(path, operators.build_redeployment_patch(reason))
    assert operators.get_redeployment_reason(api.get(path)) == reason
    descriptions: list[str] = []

    def is_rolled_out() -> bool:
        rollout = parse_rollout(api.get(path))
        descriptions.append(rollout.description)
        return rollout.is_complete and rollout.latest > before.latest

    poll_until(is_rolled_out)
    assert descriptions[-1] == f"All 3 nodes are at revision {before.latest + 1}."
    assert any(s.startswith(("0 of 3", "1 of 3", "2 of 3")) for s in descriptions)


def make_locking_procedure(monitor: LabMonitor, id_: str) -> Procedure:
    step = make_command_step(host=NODE, argv=("true",))
    return replace(
        make_procedure(step, id_=id_),
        cluster=monitor.cluster.name,
        title="Replace masternode2",
        kind="repair",
    )


def test_lock_of_another_user_is_reported_and_blocks_procedures_until_it_is_released(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    layout, runner = monitor.cluster.get_layout(NODE), monitor.cluster.runner(NODE)
    john = LockClaim("replace-of-john", "john@desk", "Replace masternode1", monitor.cluster.name)
    assert lock.acquire_lock(runner, layout, john, WAIT_TIMEOUT).result is LockResult.TAKEN
    monitor.cluster.refresh()
    observed = monitor.wait_until(lambda s: any(f.key.startswith("lock-") for f in s.findings))
    finding = observed.get_finding("lock-replace-of-john")
    assert "john@desk" in finding.summary and f"Held on: {NODE}." in finding.evidence_text
    journal = Journal(tmp_path / "journal")
    finished, _ = run_procedure(
        make_locking_procedure(monitor, "jane-1"), journal, context=monitor.cluster, intervals=INTERVALS
    )  # type: ignore[arg-type]
    assert finished.ending is Ending.REFUSED and "john@desk" in finished.message
    assert lock.release_lock(runner, layout, john.run, WAIT_TIMEOUT).result is LockResult.GONE
    finished, _ = run_procedure(
        make_locking_procedure(monitor, "jane-2"), journal, context=monitor.cluster, intervals=INTERVALS
    )  # type: ignore[arg-type]
    assert finished.ending is Ending.DONE
    monitor.cluster.refresh()
    monitor.wait_until(lambda s: not any(f.key.startswith("lock-") for f in s.findings))


def test_write_to_an_unreachable_api_reports_that_nothing_was_written(monitor: LabMonitor) -> None:
    api = monitor.cluster.get_api_client()
    monitor.lab.run_action("api-down")
    try:
        with pytest.raises(Unreachable, match="Nothing was written") as caught:
            api.patch(ETCD, quorum_guard.build_disable_patch())
        assert not isinstance(caught.value, WriteUnconfirmed)
    finally:
        monitor.lab.run_action("api-up")
