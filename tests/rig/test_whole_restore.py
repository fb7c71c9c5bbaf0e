"""A restore, its undo and a second restore, as the clients of real API servers see them.

The user has only SSH, and a backup that was made by hand.
"""

import http.client
import json
from functools import partial

import pytest

from etcdtui.config.clusters import ConfiguredHost
from etcdtui.model.findings.codes import FindingCode
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.reflector import ApiConnection, Reflector
from tests.live.replacement_runs import AutoAnsweredRun, assert_settled
from tests.rig.driving import (
    PROCEDURE_TIMEOUT,
    kubectl,
    monitor_rig,
    read_member_ids,
    read_statuses,
    run_as_root,
    run_etcdtui,
    wait_until,
)
from tests.rig.layout import BALANCER, NODES
from tests.rig.openshift import make_ssl_context, try_request

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

CONFIGMAPS = "/api/v1/namespaces/default/configmaps"
FIRST_HOST = ConfiguredHost(NODES[0].name, NODES[0].address)  # the others are discovered
NAMES = {"a", "b", "c"}


class BalancerConnection(ApiConnection):
    def __init__(self, address):
        self._headers = {}
        self._connection = http.client.HTTPSConnection(
            address, 6443, timeout=PROCEDURE_TIMEOUT, context=make_ssl_context()
        )


def write(name):
    kubectl("create", "configmap", name, "--from-literal=key=value")


def is_cached_on(node, expected_names):
    listing = try_request(f"https://{node.address}:6443{CONFIGMAPS}?resourceVersion=0")
    return {item["metadata"]["name"] for item in listing.get("items", ())} & NAMES == expected_names


def wait_until_all_clients_see(informer, names):
    for node in NODES:
        wait_until(partial(is_cached_on, node, names))
    wait_until(lambda: {key.partition("/")[2] for key in list(informer.items)} & NAMES == names)


def read_revision():
    return max(status["header"]["revision"] for status in read_statuses())


def read_finding_codes():
    """The command must exit with 0, as it does while all members are healthy."""
    return {finding["code"] for finding in json.loads(run_etcdtui("ssh", "status", "--json"))["findings"]}


def complete(monitor, plan, journal):
    revision = read_revision()
    run = AutoAnsweredRun(monitor, plan, journal, intervals=Intervals())
    finished = run.run()
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), run.all_messages
    assert "410 Gone on master-0, master-1 and master-2" in run.all_messages
    assert_settled(monitor)
    assert read_revision() > revision and len(read_member_ids()) == 3
    print(f"{plan.title}: from revision {revision} to {read_revision()}")


def test_caches_and_an_informer_follow_each_restore(tmp_path):
    with (
        Reflector(BALANCER, CONFIGMAPS, BalancerConnection) as informer,
        monitor_rig("ssh", tmp_path, kubeconfig=None, hosts=(FIRST_HOST,)) as monitor,
    ):
        operations, journal = Operations(monitor.cluster, tmp_path), Journal(tmp_path / "journal")
        write("a")
        run_as_root(NODES[1], "/usr/local/bin/cluster-backup.sh /home/core/assets/backup")
        write("b")
        restore = operations.plan(RestoreRequest(operations.survey_for_restore()))
        complete(monitor, restore, journal)
        write("c")
        wait_until_all_clients_see(informer, {"a", "c"})

        complete(monitor, operations.plan(UndoRequest(restore.id)), journal)
        wait_until_all_clients_see(informer, {"a", "b"})
        assert FindingCode.BACKUP_GOOD in read_finding_codes(), "the undo ends with a backup"

        # The first backup is now two raised revisions behind.
        request = RestoreRequest(operations.survey_for_restore(), restore.decision.backup.stamp)
        complete(monitor, operations.plan(request), journal)
        wait_until_all_clients_see(informer, {"a"})
