"""Replaces a member of a lab, and then restores it after a loss of quorum. It also runs on 0.6.0.

See vpn/oc_starts.py for the arguments.
"""

import json
import sys
import time
from contextlib import closing
from pathlib import Path

from drill_player import NOTICE_SECONDS, make_replace_request, plan_once_allowed, time_steps

from etcdtui.config.clusters import load_config
from etcdtui.config.user import get_state_directory
from etcdtui.lab.control import send_action
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations


def run_procedures(config, lab, starts_file, result_file):
    def run_after_damage(nodes, make_request):
        for node in nodes:
            send_action(lab, "damage-data", node)
        time.sleep(NOTICE_SECONDS)
        starts_file.write_text("")
        time_steps(operations, plan_once_allowed(cluster, operations, make_request))
        starts = starts_file.read_text().split()
        print(f"oc was started {starts.count('oc')} times")
        return starts

    with closing(Cluster(load_config(config).get_cluster(None), get_state_directory())) as cluster:
        cluster.start_diagnosing()
        cluster.start()
        operations = Operations(cluster, get_state_directory())
        time_steps(operations, plan_once_allowed(cluster, operations, lambda _: BackupRequest()))
        replacement = run_after_damage(
            ["masternode3"], lambda view: make_replace_request(view, "masternode3")
        )
        restore = run_after_damage(
            ["masternode2", "masternode3"], lambda _: QuorumRequest(operations.survey_for_restore())
        )
    result_file.write_text(json.dumps({"replacement": replacement, "quorum restore": restore}))


if __name__ == "__main__":
    run_procedures(*map(Path, sys.argv[1:]))
