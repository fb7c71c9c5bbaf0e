"""The responses of etcdctl on a restored member."""

import json

from etcdtui.procedures.restore.decision import RestoreDecision
from tests.support.procedures.fakes import FakeRunner
from tests.support.restore.builders import (
    make_backup_copy,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
)


def make_decision_for_first_node() -> RestoreDecision:
    surviving = make_survivors(900, 900, 900, running=frozenset({1}))
    return make_restore_plan(
        make_restore_survey(make_backup_copy(revision=800), surviving=surviving)
    ).decision


def format_member_list(*names: str) -> str:
    rows = [{"ID": n, "name": name, "clientURLs": ["https://x:2379"]} for n, name in enumerate(names, 1)]
    return json.dumps({"header": {"cluster_id": 1, "member_id": 1}, "members": rows})


def format_endpoint_status(decision: RestoreDecision, *, revision: int = 810, leader: int = 1) -> str:
    header = {"cluster_id": 1, "member_id": 1, "revision": revision, "raft_term": 2}
    row = {"header": header, "version": "3.5.1", "dbSize": 1, "leader": leader, "raftIndex": 9, "raftTerm": 2}
    return json.dumps([{"Endpoint": decision.recovery.client_url, "Status": row}])


BUMPED_REVISION = 1_000_000_800
COMPACTED = "etcdserver: mvcc: required revision has been compacted"


def register_bumped_revision(
    decision: RestoreDecision, runner: FakeRunner, count: int, *, revision: int = BUMPED_REVISION
) -> None:
    """Respond as etcd does after a revision bump: older revisions are compacted, and a watch reports it."""
    runner.on("endpoint", "status", out=format_endpoint_status(decision, revision=revision + 12))
    runner.on("get", "--rev=800", status=1, err=COMPACTED)
    watch_output = (
        f'{{"Header":{{"raft_term":2}},"Events":[],"CompactRevision":{revision},'
        '"Canceled":true,"Created":false}'
    )
    runner.on(
        "watch", "--rev=800", status=1, out=watch_output, err="Error: watch is canceled by the server\n"
    )
    runner.on(
        "get",
        "--limit=1",
        f"--rev={revision}",
        out=f'{{"header":{{}},"kvs":[{{"key":"YQ=="}}],"count":{count}}}',
    )
