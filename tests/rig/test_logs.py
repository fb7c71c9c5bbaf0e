"""The logs of genuine nodes: from the runtime and the journal over SSH, and through the API."""

import json

import pytest

from tests.rig.driving import TRANSPORTS, run_etcdtui
from tests.rig.layout import NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

NODE = NODES[0].name


def read_lines(transport, *args, code=0):
    output = run_etcdtui(transport, "logs", "--json", "--read-only", *args, code=code)
    return [json.loads(line) for line in output.splitlines()]


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_summary_covers_every_member(transport):
    summary = json.loads(run_etcdtui(transport, "logs", "--summary", "--json", "--since", "all"))
    assert summary["members"] == sorted(node.name for node in NODES)
    assert summary["lines"] > 0


def test_lines_from_the_api_are_also_read_over_ssh_with_the_same_times():
    def read_timed_lines(transport):
        lines = read_lines(transport, NODE, "--since", "all")
        return {(line["time"], line["text"]) for line in lines if line["type"] == "line" and not line["mark"]}

    from_api = read_timed_lines("api")
    assert from_api and from_api <= read_timed_lines("ssh")


def test_kubelet_journal_is_read_over_ssh_and_its_absence_from_the_api_is_reported():
    lines = read_lines("ssh", NODE, "--source", "kubelet", "--since", "1d")
    assert any(line.get("time") and line["member"] == NODE for line in lines)
    # Only OpenShift's kubelet serves the journal at this path.
    notices = read_lines("api", NODE, "--source", "kubelet", code=2)
    assert [notice["kind"] for notice in notices] == ["unreadable"]
