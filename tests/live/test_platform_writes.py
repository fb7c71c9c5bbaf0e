"""What etcdtui writes to a living platform: objects through its API, locks on its hosts."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import AlreadyExists, Conflict, Invalid, NotFound, Unreachable, WriteUnconfirmed
from etcdtui.openshift import machines, operators
from etcdtui.openshift import quorum_guard as guard
from etcdtui.openshift.operators import OPERATORS, parse_rollout
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending
from etcdtui.remote import lock
from etcdtui.remote.lock import Claim, LockResult
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.procedures import QUICK, command_step, run
from tests.procedures import procedure as plain

pytestmark = pytest.mark.live

ETCD = OPERATORS["etcd"]
NODE = "masternode3"
PACE = replace(QUICK, answer=10.0)


@pytest.fixture(scope="module")
def watch(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Watched]:
    with Lab(keys=50, pace=0.05) as lab:
        # Beside a slow login the API would be tried, which adds commands to the log.
        text = lab.config.read_text()
        lab.config.write_text(text.replace("[clusters.lab]\n", '[clusters.lab]\nreach = "ssh"\n', 1))
        with watched(lab, tmp_path_factory.mktemp("state")) as made:
            yield made


def test_the_guard_goes_off_and_on_again(watch: Watched) -> None:
    api = watch.cluster.objects()
    api.patch(ETCD, {"spec": {"unsupportedConfigOverrides": {"other": 1}}})
    before = api.get(ETCD)["spec"]["unsupportedConfigOverrides"]
    api.patch(ETCD, guard.off())
    assert guard.is_off(api.get(ETCD))
    api.patch(ETCD, guard.on(before))
    after = api.get(ETCD)
    assert not guard.is_off(after)
    assert after["spec"]["unsupportedConfigOverrides"] == {"other": 1}
    api.patch(ETCD, guard.on(None))
    written = [r.command for r in watch.cluster.command_log() if r.command.startswith("oc ")]
    assert len(written) == 4
    assert all(line.startswith("oc patch etcd/cluster --type=merge -p ") for line in written)


def test_an_object_that_is_not_the_one_that_was_meant_stays(watch: Watched) -> None:
    api = watch.cluster.objects()
    path = operators.secret_path(operators.secret_names(NODE)[0])
    uid = api.get(path)["metadata"]["uid"]
    with pytest.raises(Conflict, match="it is not what it was"):
        api.delete(path, {"preconditions": {"uid": "another"}})
    api.delete(path, dry=True)
    api.delete(path, {"preconditions": {"uid": uid}}, dry=True)
    assert api.get(path)["metadata"]["uid"] == uid
    with pytest.raises(NotFound, match="has no secret/etcd-peer-nobody"):
        api.delete(operators.secret_path("etcd-peer-nobody"))


def test_the_new_machine_is_one_that_the_api_takes(watch: Watched) -> None:
    api = watch.cluster.objects()
    found = api.get_list(machines.MACHINES)
    old = machines.of_node(found, NODE)
    assert old is not None
    new = machines.successor(old, [str(m["metadata"]["name"]) for m in found])
    tried = api.create(machines.MACHINES, new, dry=True)
    assert tried["metadata"]["name"].endswith("-master-3")
    assert len(api.get_list(machines.MACHINES)) == 3
    with pytest.raises(AlreadyExists, match="already exists"):
        api.create(
            machines.MACHINES, new | {"metadata": new["metadata"] | {"name": found[0]["metadata"]["name"]}}
        )
    with pytest.raises(Invalid, match=r"refuses to create machine/\S+-master-3: .*providerSpec"):
        api.create(machines.MACHINES, new | {"spec": {}})


def test_a_rollout_from_its_reason_to_its_end(watch: Watched) -> None:
    api = watch.cluster.objects()
    path = OPERATORS["kubescheduler"]
    before = parse_rollout(api.get(path))
    assert before.done
    reason = f"recovery-{watch.cluster.now()}"
    api.patch(path, operators.redeployment(reason))
    assert operators.redeployment_reason(api.get(path)) == reason
    sentences: list[str] = []

    def through() -> bool:
        rollout = parse_rollout(api.get(path))
        sentences.append(rollout.sentence)
        return rollout.done and rollout.latest > before.latest

    watch.until(lambda seen: through())
    assert sentences[-1] == f"All 3 nodes are at revision {before.latest + 1}."
    assert any(s.startswith(("0 of 3", "1 of 3", "2 of 3")) for s in sentences)


def locking(watch: Watched, id_: str) -> Procedure:
    step = command_step(host=NODE, argv=("true",))
    return replace(
        plain(step, id_=id_), cluster=watch.cluster.name, title="Replace masternode2", kind="repair"
    )


def test_a_lock_over_ssh_is_seen_and_refuses_the_second(watch: Watched, tmp_path: Path) -> None:
    layout, runner = watch.cluster.layout_of(NODE), watch.cluster.runner(NODE)
    john = Claim("replace-of-john", "john@desk", "Replace masternode1", watch.cluster.name)
    assert lock.take(runner, layout, john, 10).word is LockResult.TAKEN
    watch.cluster.refresh()
    seen = watch.until(lambda s: any(f.key.startswith("lock-") for f in s.findings))
    finding = seen.finding("lock-replace-of-john")
    assert "john@desk" in finding.sentence and f"The lock is on {NODE}." in finding.evidence
    journal = Journal(tmp_path / "journal")
    finished, _ = run(locking(watch, "jane-1"), journal, world=watch.cluster, pace=PACE)  # type: ignore[arg-type]
    assert finished.ending is Ending.REFUSED and "john@desk" in finished.sentence
    assert lock.lift(runner, layout, john.run, 10).word is LockResult.GONE
    finished, _ = run(locking(watch, "jane-2"), journal, world=watch.cluster, pace=PACE)  # type: ignore[arg-type]
    assert finished.ending is Ending.DONE
    watch.cluster.refresh()
    watch.until(lambda s: not any(f.key.startswith("lock-") for f in s.findings))


def test_an_api_that_is_away_was_written_nothing(watch: Watched) -> None:
    api = watch.cluster.objects()
    watch.lab.do("api-down")
    try:
        with pytest.raises(Unreachable, match="Nothing was written") as caught:
            api.patch(ETCD, guard.off())
        assert not isinstance(caught.value, WriteUnconfirmed)
    finally:
        watch.lab.do("api-up")
