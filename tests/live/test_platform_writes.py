"""etcdtui's writes to a running platform: objects through its API, and locks on its hosts."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import AlreadyExists, Conflict, InvalidObject, NotFound, Unreachable, WriteUnconfirmed
from etcdtui.openshift import machine_api, operators, quorum_guard
from etcdtui.openshift.operators import OPERATOR_PATHS, parse_rollout
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending
from etcdtui.remote import lock
from etcdtui.remote.lock import LockClaim, LockResult
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.procedures import QUICK, command_step, procedure, run

pytestmark = pytest.mark.live

ETCD = OPERATOR_PATHS["etcd"]
NODE = "masternode3"
PACE = replace(QUICK, request_timeout=10.0)


@pytest.fixture(scope="module")
def watch(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Watched]:
    with Lab(keys=50, pace=0.05) as lab:
        # Beside a slow login the API would be tried, which adds commands to the log.
        text = lab.config.read_text()
        lab.config.write_text(text.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        with watched(lab, tmp_path_factory.mktemp("state")) as made:
            yield made


def test_the_guard_goes_off_and_on_again(watch: Watched) -> None:
    api = watch.cluster.get_api_client()
    api.patch(ETCD, {"spec": {"unsupportedConfigOverrides": {"other": 1}}})
    before = api.get(ETCD)["spec"]["unsupportedConfigOverrides"]
    api.patch(ETCD, quorum_guard.build_disable_patch())
    assert quorum_guard.is_disabled(api.get(ETCD))
    api.patch(ETCD, quorum_guard.build_enable_patch(before))
    after = api.get(ETCD)
    assert not quorum_guard.is_disabled(after)
    assert after["spec"]["unsupportedConfigOverrides"] == {"other": 1}
    api.patch(ETCD, quorum_guard.build_enable_patch(None))
    written = [r.command for r in watch.cluster.command_log() if r.command.startswith("oc ")]
    assert len(written) == 4
    assert all(line.startswith("oc patch etcd/cluster --type=merge -p ") for line in written)


def test_an_object_that_is_not_the_one_that_was_meant_stays(watch: Watched) -> None:
    api = watch.cluster.get_api_client()
    path = operators.build_secret_path(operators.list_node_secret_names(NODE)[0])
    uid = api.get(path)["metadata"]["uid"]
    with pytest.raises(Conflict, match="the object has changed"):
        api.delete(path, {"preconditions": {"uid": "another"}})
    api.delete(path, dry_run=True)
    api.delete(path, {"preconditions": {"uid": uid}}, dry_run=True)
    assert api.get(path)["metadata"]["uid"] == uid
    with pytest.raises(NotFound, match="has no secret/etcd-peer-nobody"):
        api.delete(operators.build_secret_path("etcd-peer-nobody"))


def test_the_new_machine_is_one_that_the_api_takes(watch: Watched) -> None:
    api = watch.cluster.get_api_client()
    found = api.get_list(machine_api.MACHINES_PATH)
    old = machine_api.find_machine_of_node(found, NODE)
    assert old is not None
    new = machine_api.build_replacement_manifest(old, [str(m["metadata"]["name"]) for m in found])
    tried = api.create(machine_api.MACHINES_PATH, new, dry_run=True)
    assert tried["metadata"]["name"].endswith("-master-3")
    assert len(api.get_list(machine_api.MACHINES_PATH)) == 3
    with pytest.raises(AlreadyExists, match="already exists"):
        api.create(
            machine_api.MACHINES_PATH,
            new | {"metadata": new["metadata"] | {"name": found[0]["metadata"]["name"]}},
        )
    with pytest.raises(InvalidObject, match=r"refuses to create machine/\S+-master-3: .*providerSpec"):
        api.create(machine_api.MACHINES_PATH, new | {"spec": {}})


def test_a_rollout_from_its_reason_to_its_end(watch: Watched) -> None:
    api = watch.cluster.get_api_client()
    path = OPERATOR_PATHS["kubescheduler"]
    before = parse_rollout(api.get(path))
    assert before.is_complete
    reason = f"recovery-{watch.cluster.now()}"
    api.patch(path, operators.build_redeployment_patch(reason))
    assert operators.get_redeployment_reason(api.get(path)) == reason
    sentences: list[str] = []

    def through() -> bool:
        rollout = parse_rollout(api.get(path))
        sentences.append(rollout.description)
        return rollout.is_complete and rollout.latest > before.latest

    watch.until(lambda seen: through())
    assert sentences[-1] == f"All 3 nodes are at revision {before.latest + 1}."
    assert any(s.startswith(("0 of 3", "1 of 3", "2 of 3")) for s in sentences)


def locking(watch: Watched, id_: str) -> Procedure:
    step = command_step(host=NODE, argv=("true",))
    return replace(
        procedure(step, id_=id_), cluster=watch.cluster.name, title="Replace masternode2", kind="repair"
    )


def test_a_lock_over_ssh_is_seen_and_refuses_the_second(watch: Watched, tmp_path: Path) -> None:
    layout, runner = watch.cluster.get_layout(NODE), watch.cluster.runner(NODE)
    john = LockClaim("replace-of-john", "john@desk", "Replace masternode1", watch.cluster.name)
    assert lock.acquire_lock(runner, layout, john, 10).result is LockResult.TAKEN
    watch.cluster.refresh()
    seen = watch.until(lambda s: any(f.key.startswith("lock-") for f in s.findings))
    finding = seen.finding("lock-replace-of-john")
    assert "john@desk" in finding.summary and f"The lock is on {NODE}." in finding.evidence
    journal = Journal(tmp_path / "journal")
    finished, _ = run(locking(watch, "jane-1"), journal, context=watch.cluster, pace=PACE)  # type: ignore[arg-type]
    assert finished.ending is Ending.REFUSED and "john@desk" in finished.message
    assert lock.release_lock(runner, layout, john.run, 10).result is LockResult.GONE
    finished, _ = run(locking(watch, "jane-2"), journal, context=watch.cluster, pace=PACE)  # type: ignore[arg-type]
    assert finished.ending is Ending.DONE
    watch.cluster.refresh()
    watch.until(lambda s: not any(f.key.startswith("lock-") for f in s.findings))


def test_an_api_that_is_away_was_written_nothing(watch: Watched) -> None:
    api = watch.cluster.get_api_client()
    watch.lab.run_action("api-down")
    try:
        with pytest.raises(Unreachable, match="Nothing was written") as caught:
            api.patch(ETCD, quorum_guard.build_disable_patch())
        assert not isinstance(caught.value, WriteUnconfirmed)
    finally:
        watch.lab.run_action("api-up")
