"""The member discovery that the lab's etcd pod runs before etcd starts, with stubs for etcd and etcdctl."""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from etcdtui.lab import host_files, paths, yaml_file
from etcdtui.lab.hosts import manifests, pod
from etcdtui.lab.paths import LabLayout, LabNode
from tests.support.waiting import WAIT_TIMEOUT

ETCD_STUB = '#!/bin/sh\necho "$ETCD_NAME $ETCD_INITIAL_CLUSTER_STATE $ETCD_INITIAL_CLUSTER"\n'


@pytest.fixture
def layout(tmp_path: Path) -> LabLayout:
    lab_layout = paths.create_layout(tmp_path, node_count=3, identity="x", user="core", etcd_version="3.5.1")
    (tmp_path / "bin").mkdir()
    (tmp_path / "list").write_text("")
    (lab_layout.nodes[2].local_path(paths.DATA_DIR)).mkdir(parents=True)
    # The member list may change while the pod waits, so each call moves the file "next" into place.
    etcdctl_stub = f"#!/bin/sh\ncd {tmp_path}\ncat list\n[ ! -e next ] || mv next list\n"
    for name, text in (("etcd", ETCD_STUB), ("etcdctl", etcdctl_stub)):
        (tmp_path / "bin" / name).write_text(text)
        (tmp_path / "bin" / name).chmod(0o755)
    return lab_layout


@dataclass(frozen=True)
class ContainerResult:
    """The outcome of the container: etcd's settings (empty if etcd did not start) and the log before them."""

    etcd_settings: list[str]
    log: str
    exit_code: int


def run_etcd_container(layout: LabLayout, *, founding: bool = False, **environment: str) -> ContainerResult:
    node = layout.nodes[2]
    text = yaml_file.format_yaml(manifests.build_etcd_pod(layout, node, 8, new_cluster=founding))
    etcd = next(c for c in pod.parse_manifest(text, node.root).containers if c.name == "etcd")
    env = {**etcd.env, "PATH": f"{layout.directory}/bin:{os.environ['PATH']}", **environment}
    process = subprocess.run(
        etcd.command,
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=WAIT_TIMEOUT,
    )
    log, _, etcd_output = process.stdout.partition("+ exec etcd")
    return ContainerResult(etcd_output.split()[-3:], log, process.returncode)


def format_member_list(layout: LabLayout, third_member: str) -> str:
    rows = [
        f"{n}, started, {node.name}, {node.peer_url}, x, false" for n, node in enumerate(layout.nodes[:2])
    ]
    return (
        "\n".join(
            [*rows, f"2, {third_member}, {layout.nodes[2].peer_url}, , true"][: 3 if third_member else 2]
        )
        + "\n"
    )


def format_initial_cluster(nodes: tuple[LabNode, ...]) -> str:
    return ",".join(f"{node.name}={node.peer_url}" for node in nodes)


def create_member_data(layout: LabLayout) -> Path:
    snap = layout.nodes[2].local_path(f"{paths.DATA_DIR}/member/snap")
    snap.mkdir(parents=True)
    return snap


def test_newly_added_member_joins_the_existing_cluster(layout):
    (layout.directory / "list").write_text(format_member_list(layout, "unstarted, "))
    result = run_etcd_container(layout)
    assert result.etcd_settings == ["masternode3", "existing", format_initial_cluster(layout.nodes)]
    assert "#### attempt 0\n" in result.log
    assert "Waiting for ports 2379, 2380 and 9978 to be released.\n" in result.log


def test_pod_waits_until_its_member_appears_in_the_member_list(layout):
    (layout.directory / "list").write_text(format_member_list(layout, ""))
    (layout.directory / "next").write_text(format_member_list(layout, "unstarted, "))
    result = run_etcd_container(layout)
    assert result.etcd_settings == ["masternode3", "existing", format_initial_cluster(layout.nodes)]
    assert "not found in member list, check operator logs for possible scaling problems" in result.log


def test_previously_started_member_without_data_does_not_start(layout):
    (layout.directory / "list").write_text(format_member_list(layout, "started, masternode3"))
    result = run_etcd_container(layout)
    assert (result.etcd_settings, result.exit_code) == ([], 1)
    assert result.log.endswith("dataDir has been destroyed and must be removed from the cluster")


def test_member_that_is_in_the_member_list_keeps_its_data(layout):
    data = create_member_data(layout)
    (layout.directory / "list").write_text(format_member_list(layout, "started, masternode3"))
    result = run_etcd_container(layout)
    assert result.etcd_settings[:2] == ["masternode3", "existing"]
    assert "dataDir is present on masternode3" in result.log and data.is_dir()


def test_member_starts_with_its_data_when_the_cluster_does_not_respond(layout):
    data = create_member_data(layout)
    result = run_etcd_container(layout)
    assert result.etcd_settings[0] == "masternode3" and data.is_dir()
    # The real pod prints no line break between these messages either.
    assert "context deadline exceededWaiting for ports" in result.log


def test_member_without_data_exits_when_the_cluster_does_not_respond(layout):
    assert run_etcd_container(layout).exit_code == 1


def test_first_start_of_a_new_cluster_skips_discovery(layout):
    result = run_etcd_container(layout, founding=True)
    assert result.etcd_settings == ["masternode3", "new", format_initial_cluster(layout.nodes)]
    assert "attempt" not in result.log


def test_first_pod_without_data_founds_no_second_cluster(layout):
    host_files.mark_founded(layout.nodes[2])
    result = run_etcd_container(layout, founding=True)
    assert result.exit_code == 1 and "failed to create etcd client" in result.log


def test_restarted_founding_member_runs_discovery(layout):
    (layout.directory / "list").write_text(format_member_list(layout, "started, masternode3"))
    assert "has been destroyed" in run_etcd_container(layout, founding=True, LAB_RESTARTS="1").log


def test_data_of_a_removed_member_is_archived_and_never_deleted(layout):
    create_member_data(layout)
    (layout.directory / "list").write_text(format_member_list(layout, ""))
    (layout.directory / "next").write_text(format_member_list(layout, "unstarted, "))
    first = run_etcd_container(layout)
    assert "not found in member list but dataDir exists" in first.log
    assert (
        "is unstarted but previous members dataDir exists: archiving to" in first.log and first.exit_code == 1
    )
    assert [path.name[:22] for path in layout.nodes[2].local_path(paths.DATA_DIR).iterdir()] == [
        "member-removed-archive"
    ]
    assert run_etcd_container(layout).etcd_settings[1] == "existing"


@pytest.mark.tier("ci")
def test_pod_prints_dots_while_it_waits_for_ports_in_use(layout):
    (layout.directory / "list").write_text(format_member_list(layout, "unstarted, "))
    assert "to be released..\n" in run_etcd_container(layout, LAB_PORTS_TAKEN="1").log
