"""Commands that the manual tells the user to run, taken from its own text and run on real etcd."""

import json
import re
import shlex
from importlib import resources

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.service import Operations
from tests.live.lab_client import LabClient
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import read_key_revisions
from tests.support.waiting import PROBE_INTERVAL, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live


def read_recipe(page, heading):
    """Return the lines of the first shell block below the heading."""
    text = resources.files("etcdtui.manual").joinpath(f"{page}.md").read_text(encoding="utf-8")
    return re.search(rf"# {heading}\n.*?```sh\n(.*?)```", text, re.DOTALL)[1].splitlines()


class ContainerShell:
    """A shell in a host's etcdctl container. Its user fills in the placeholders of each line."""

    def __init__(self, lab, host, **placeholders):
        self._client, self._host, self._exports = LabClient(lab), host, []
        self.placeholders = placeholders

    def run(self, line):
        """Return the output of a line, which must succeed."""
        for name, value in self.placeholders.items():
            line = re.sub(rf"\b{name}\b", value, line)
        if line.startswith("export "):
            self._exports.append(line)
        script = shlex.quote("\n".join((*self._exports, line)))
        container = "$(sudo crictl ps -q --state Running --name '^etcdctl$')"
        return self._client.ssh(self._host, f"sudo crictl exec {container} sh -ec {script}")

    def read_statuses(self, field):
        return [row["Status"][field] for row in json.loads(self.run("etcdctl endpoint status -w json"))]


def test_recipe_for_nospace_with_a_member_down_frees_space_and_keeps_every_key(tmp_path):
    with Lab(keys=300) as lab, monitor_lab(lab, tmp_path) as monitor:
        lab.run_action("fill-database", timeout=300)
        monitor.wait_until(lambda observed: all(r.has_only_nospace_alarm for r in observed.health.members))
        before = read_key_revisions(monitor)
        lab.run_action("stop", "masternode3")
        observed = monitor.wait_until(
            lambda observed: (
                observed.health.leader is not None
                and [row.is_running for row in observed.health.members].count(True) == 2
                and observed.health.leader.is_running
            )
        )
        with pytest.raises(NotAllowed) as refusal:
            Operations(monitor.cluster, tmp_path).plan(
                NospaceRequest(), monitor.cluster.refresh_view(WAIT_TIMEOUT)
            )
        assert refusal.value.code is Refusal.QUORUM_AT_RISK

        leader = observed.health.leader
        follower = next(row for row in observed.health.members if row.is_running and row is not leader)
        shell = ContainerShell(lab, "masternode1", FOLLOWER=follower.endpoint.url, LEADER=leader.endpoint.url)
        for line in read_recipe("maintenance", "Freeing space manually"):
            output = shell.run(line)
            if "alarm list" in line:
                assert "NOSPACE" in output and "CORRUPT" not in output
                full_sizes = shell.read_statuses("dbSize")
            elif "Revision" in line:
                shell.placeholders["REVISION"] = min(re.findall(r"\d+", output), key=int)
            elif "equal raft indexes" in line:
                poll_until(lambda: len(set(shell.read_statuses("raftIndex"))) == 1, interval=PROBE_INTERVAL)

        assert max(shell.read_statuses("dbSize")) < min(full_sizes) / 2
        assert shell.run("etcdctl put /wanted/after 1").strip() == "OK"
        assert shell.run("etcdctl alarm list").strip() == ""
        assert before <= read_key_revisions(monitor)
