"""The member discovery that the lab's etcd pod runs before etcd starts, with stubs for etcd and etcdctl."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from etcdtui.lab import paths, yaml_file
from etcdtui.lab.hosts import manifests, pod
from etcdtui.lab.paths import LabLayout, LabNode
from tests.waiting import GIVE_UP

SAYS = '#!/bin/sh\necho "$ETCD_NAME $ETCD_INITIAL_CLUSTER_STATE $ETCD_INITIAL_CLUSTER"\n'


@pytest.fixture
def plan(tmp_path: Path) -> LabLayout:
    made = paths.create_layout(tmp_path, node_count=3, identity="x", user="core", etcd_version="3.5.1")
    (tmp_path / "bin").mkdir()
    (tmp_path / "list").write_text("")
    (made.nodes[2].local_path(paths.DATA_DIR)).mkdir(parents=True)
    # The member list may change while the pod waits, so each call moves the file "next" into place.
    lists = f"#!/bin/sh\ncd {tmp_path}\ncat list\n[ ! -e next ] || mv next list\n"
    for name, text in (("etcd", SAYS), ("etcdctl", lists)):
        (tmp_path / "bin" / name).write_text(text)
        (tmp_path / "bin" / name).chmod(0o755)
    return made


@dataclass(frozen=True)
class Started:
    """The outcome of the container: etcd's settings (empty if etcd did not start) and the log before them."""

    etcd: list[str]
    log: str
    code: int


def start(plan: LabLayout, *, founding: bool = False, **environment: str) -> Started:
    node = plan.nodes[2]
    text = yaml_file.format_yaml(manifests.build_etcd_pod(plan, node, 8, new_cluster=founding))
    etcd = next(c for c in pod.parse_manifest(text, node.root).containers if c.name == "etcd")
    env = {**etcd.env, "PATH": f"{plan.directory}/bin:{os.environ['PATH']}", **environment}
    done = subprocess.run(
        etcd.command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=GIVE_UP
    )
    log, _, words = done.stdout.partition("+ exec etcd")
    return Started(words.split()[-3:], log, done.returncode)


def listed(plan: LabLayout, third: str) -> str:
    rows = [f"{n}, started, {node.name}, {node.peer_url}, x, false" for n, node in enumerate(plan.nodes[:2])]
    return "\n".join([*rows, f"2, {third}, {plan.nodes[2].peer_url}, , true"][: 3 if third else 2]) + "\n"


def cluster(nodes: tuple[LabNode, ...]) -> str:
    return ",".join(f"{node.name}={node.peer_url}" for node in nodes)


def data_of(plan: LabLayout) -> Path:
    snap = plan.nodes[2].local_path(f"{paths.DATA_DIR}/member/snap")
    snap.mkdir(parents=True)
    return snap


def test_one_that_was_added_joins(plan: LabLayout) -> None:
    (plan.directory / "list").write_text(listed(plan, "unstarted, "))
    started = start(plan)
    assert started.etcd == ["masternode3", "existing", cluster(plan.nodes)]
    assert "#### attempt 0\n" in started.log
    assert "Waiting for ports 2379, 2380 and 9978 to be released.\n" in started.log


def test_one_that_is_not_in_the_list_waits_for_it(plan: LabLayout) -> None:
    (plan.directory / "list").write_text(listed(plan, ""))
    (plan.directory / "next").write_text(listed(plan, "unstarted, "))
    started = start(plan)
    assert started.etcd == ["masternode3", "existing", cluster(plan.nodes)]
    assert "not found in member list, check operator logs for possible scaling problems" in started.log


def test_one_that_had_started_and_has_no_data_does_not_begin(plan: LabLayout) -> None:
    (plan.directory / "list").write_text(listed(plan, "started, masternode3"))
    started = start(plan)
    assert (started.etcd, started.code) == ([], 1)
    assert started.log.endswith("dataDir has been destroyed and must be removed from the cluster")


def test_data_of_a_member_in_the_list_is_kept(plan: LabLayout) -> None:
    data = data_of(plan)
    (plan.directory / "list").write_text(listed(plan, "started, masternode3"))
    started = start(plan)
    assert started.etcd[:2] == ["masternode3", "existing"]
    assert "dataDir is present on masternode3" in started.log and data.is_dir()


def test_without_an_answer_data_is_kept(plan: LabLayout) -> None:
    data = data_of(plan)
    started = start(plan)
    assert started.etcd[0] == "masternode3" and data.is_dir()
    # The real pod prints no line break between these messages either.
    assert "context deadline exceededWaiting for ports" in started.log


def test_without_an_answer_and_without_data_it_ends(plan: LabLayout) -> None:
    assert start(plan).code == 1


def test_who_founds_a_cluster_has_nobody_to_ask(plan: LabLayout) -> None:
    started = start(plan, founding=True)
    assert started.etcd == ["masternode3", "new", cluster(plan.nodes)]
    assert "attempt" not in started.log


def test_a_restart_of_a_founder_asks(plan: LabLayout) -> None:
    (plan.directory / "list").write_text(listed(plan, "started, masternode3"))
    assert "has been destroyed" in start(plan, founding=True, LAB_RESTARTS="1").log


def test_data_of_a_removed_member_is_archived_and_never_deleted(plan: LabLayout) -> None:
    data_of(plan)
    (plan.directory / "list").write_text(listed(plan, ""))
    (plan.directory / "next").write_text(listed(plan, "unstarted, "))
    first = start(plan)
    assert "not found in member list but dataDir exists" in first.log
    assert "is unstarted but previous members dataDir exists: archiving to" in first.log and first.code == 1
    assert [path.name[:22] for path in plan.nodes[2].local_path(paths.DATA_DIR).iterdir()] == [
        "member-removed-archive"
    ]
    assert start(plan).etcd[1] == "existing"


def test_ports_that_are_taken_are_waited_for_with_dots(plan: LabLayout) -> None:
    (plan.directory / "list").write_text(listed(plan, "unstarted, "))
    assert "to be released..\n" in start(plan, LAB_PORTS_TAKEN="1").log
