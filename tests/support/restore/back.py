"""The responses of etcdctl on a restored member."""

from __future__ import annotations

import json

from etcdtui.procedures.restore.decision import RestoreDecision
from tests.procedures import FakeRunner
from tests.support.restore.plan import looked, placed, plan, survivors


def decided() -> RestoreDecision:
    found = survivors(900, 900, 900, running=frozenset({1}))
    return plan(looked(placed(revision=800), found=found)).decision


def member_list(*names: str) -> str:
    rows = [{"ID": n, "name": name, "clientURLs": ["https://x:2379"]} for n, name in enumerate(names, 1)]
    return json.dumps({"header": {"cluster_id": 1, "member_id": 1}, "members": rows})


def status(told: RestoreDecision, *, revision: int = 810, leader: int = 1) -> str:
    header = {"cluster_id": 1, "member_id": 1, "revision": revision, "raft_term": 2}
    row = {"header": header, "version": "3.5.1", "dbSize": 1, "leader": leader, "raftIndex": 9, "raftTerm": 2}
    return json.dumps([{"Endpoint": told.recovery.client_url, "Status": row}])


RAISED = 1_000_000_800
COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def raised(told: RestoreDecision, runner: FakeRunner, count: int, *, to: int = RAISED) -> None:
    """Respond as etcd does after a revision bump: older revisions are compacted, and a watch reports it."""
    runner.on("endpoint", "status", out=status(told, revision=to + 12))
    runner.on("get", "--rev=800", status=1, err=COMPACTED)
    said = (
        f'{{"Header":{{"raft_term":2}},"Events":[],"CompactRevision":{to},"Canceled":true,"Created":false}}'
    )
    runner.on("watch", "--rev=800", status=1, out=said, err="Error: watch is canceled by the server\n")
    runner.on(
        "get", "--limit=1", f"--rev={to}", out=f'{{"header":{{}},"kvs":[{{"key":"YQ=="}}],"count":{count}}}'
    )
