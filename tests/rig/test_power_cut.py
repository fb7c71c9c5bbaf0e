"""Restores after a power cut, when no kubelet has reached the API since its start.

The user has never run etcdtui, and has only an SSH key and the address of one node.
"""

import threading
import time
from dataclasses import replace

import pytest

from etcdtui.config import clusters
from etcdtui.config.selection import select_host
from etcdtui.errors import NotAllowed
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.image_check import list_missing_images
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from tests.rig import nodes
from tests.rig.administrator import log_in
from tests.rig.driving import CONFIG, boot_nodes, run_as_root, wait_until
from tests.rig.layout import IMAGE, NODES, REGISTRY
from tests.rig.orders import read_keys, read_keys_of_three_members, write_key
from tests.rig.registry import run_registry

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

SURVIVOR, *OTHERS = NODES
CRON_JOB = "/usr/local/bin/cluster-backup.sh /home/core/assets/backup"
MAX_LOST_SECONDS = 5.0  # the plan says "the last few seconds"; etcd writes its database every 100 ms


def log_in_to_survivor(state):
    config = select_host(f"core@{SURVIVOR.address}", None, None, ())
    return log_in(replace(config, ssh=clusters.load_config(CONFIG).get_cluster("ssh").ssh), state)


def cut_power_during_writes(damaged_nodes):
    """Return, once the kubelets have started etcd's pods again, the acknowledged keys in their order.

    Each comes with the seconds from its acknowledgement to the cut.
    """
    acknowledged_at, is_off = {}, threading.Event()

    def write_keys():
        while not is_off.is_set():
            if key := write_key():
                acknowledged_at[key] = time.monotonic()

    def count_old_keys():
        return sum(time.monotonic() - at > MAX_LOST_SECONDS for at in list(acknowledged_at.values()))

    writer = threading.Thread(target=write_keys, daemon=True)
    writer.start()
    wait_until(lambda: count_old_keys() > 20)
    cut_at = time.monotonic()
    nodes.cut_power()
    is_off.set()
    writer.join()
    for node in damaged_nodes:
        nodes.damage_database(node)
    boot_nodes()
    return {key: cut_at - at for key, at in acknowledged_at.items()}


def assert_only_the_last_writes_are_lost(age_by_key):
    kept, keys = read_keys_of_three_members(), list(age_by_key)
    lost = [key for key in keys if key not in kept]
    print(f"Lost {len(lost)} of {len(keys)} acknowledged writes.")
    assert lost == keys[len(keys) - len(lost) :], "a later write was kept without an earlier one"
    assert all(age_by_key[key] < MAX_LOST_SECONDS for key in lost)


def test_registry_that_is_down_is_named_and_its_return_heals_the_cluster_without_a_restore(tmp_path):
    run_as_root(SURVIVOR, CRON_JOB)
    key = wait_until(write_key)
    nodes.cut_power(removes_images=True)
    for node in NODES:
        nodes.power_on(node)
    script = "journalctl -u kubelet | grep CreatePodSandboxError.*openshift-etcd"
    wait_until(lambda: all(run_as_root(node, script, check=False) for node in NODES))
    with log_in_to_survivor(tmp_path) as user:
        survey = user.operations.survey_for_restore()
        assessment = assess_cluster(survey.view)
        diagnoses = [assessment.get_diagnosis(row.member.id) for row in assessment.health.members]
        assert [diagnosis.cause for diagnosis in diagnoses] == [Cause.IMAGE_PULL_FAILING] * 3
        assert all(REGISTRY in diagnosis.summary for diagnosis in diagnoses)
        for request in (RestoreRequest(survey), QuorumRequest(survey)):
            with pytest.raises(NotAllowed, match=REGISTRY):
                user.operations.plan(request)
        query = (user.monitor.cluster, SURVIVOR.name, Layout(), [Layout().restore_pod])
        assert list_missing_images(*query) == [IMAGE]
        with run_registry():
            assert key in read_keys_of_three_members()
        assert list_missing_images(*query) == []


def test_survivor_leads_to_three_members_and_loses_only_the_announced_last_writes(tmp_path):
    acknowledged = cut_power_during_writes(OTHERS)
    with log_in_to_survivor(tmp_path) as user:
        survey = user.operations.survey_for_restore()
        assert advise_on_survey(survey).prefers_survivor
        run = user.run(QuorumRequest(survey))
    assert "any writes still in the survivor's WAL" in run.questions
    assert_only_the_last_writes_are_lost(acknowledged)


def test_backup_of_a_cron_job_leads_to_three_members_if_all_databases_are_damaged(tmp_path):
    wait_until(write_key)
    backed_up = read_keys(SURVIVOR)
    run_as_root(NODES[1], CRON_JOB)
    cut_power_during_writes(NODES)
    with log_in_to_survivor(tmp_path) as user:
        user.run(RestoreRequest(user.operations.survey_for_restore()))
    assert read_keys_of_three_members() == backed_up


def test_undo_after_the_kubelet_restart_of_a_restore_loses_only_the_announced_last_writes(tmp_path):
    run_as_root(SURVIVOR, CRON_JOB)
    acknowledged = cut_power_during_writes(OTHERS)
    with log_in_to_survivor(tmp_path) as user:
        restore = user.run(RestoreRequest(user.operations.survey_for_restore()), step_keys.START_RESTORE_POD)
        undo = user.run(UndoRequest(restore.plan.id, abandon=True))
    assert "WAL" in undo.questions
    assert_only_the_last_writes_are_lost(acknowledged)
