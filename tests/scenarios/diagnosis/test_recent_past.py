"""Every command takes the cluster's recent past into account, and still allows a cure."""

from dataclasses import replace

import pytest

from etcdtui.cli.backup.prometheus_metrics import format_backup_metrics
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.storage.backup_inventory import find_latest_current_backup
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.planning.restore_advice import RestoreNeed, advise_restore
from etcdtui.procedures.backup.recent_backup import check_fresh_backup
from etcdtui.procedures.doctor.backups import check_backups
from etcdtui.procedures.doctor.results import DoctorCode
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.replace.steps.backup_steps import describe_reused_backup
from etcdtui.procedures.take_down import observe_for_take_down
from tests.search.agreement.cold_start import run_command
from tests.search.case import parse_case
from tests.search.trial import Trials
from tests.sim.cluster import NODE_1, NODE_2, NODE_3, OPENSHIFT_ID
from tests.sim.cron_backups import take_cron_backup
from tests.sim.faults import inject, keep_restarting, start_rollout, update_openshift

pytestmark = pytest.mark.tier("ci")
UPDATE_BACKUP_DIRECTORY = "/etc/kubernetes/cluster-backup/upgrade-backup-4.12.40-2026-09-21_141320"


def ask(etcdtui, command):
    return run_command(etcdtui.cluster, etcdtui.directory, command)


def list_backup_answers(etcdtui):
    """Return for each command and plan whether it relies on the last backup."""
    etcdtui.wait(60)
    view = observe_for_take_down(etcdtui.monitor)
    samples = [line for line in format_backup_metrics(view).splitlines() if "_outdated{" in line]
    return {
        "status": FindingCode.BACKUP_GOOD in {finding.code for finding in assess_cluster(view).findings},
        "maintenance": check_take_down(view, 0xA2).allowed,
        "doctor": check_backups(view)[0].code is DoctorCode.OK,
        "backups": ask(etcdtui, "backups").exit_code == 0,
        "metrics": any(sample.endswith(" 0.0") for sample in samples),
        "repair": check_fresh_backup(etcdtui.monitor).allowed,
        "replace": bool(describe_reused_backup(view)),
    }


@pytest.mark.parametrize("is_minor", [True, False])
def test_backup_from_before_an_update_counts_nowhere_and_a_new_one_everywhere(simulate, is_minor):
    cluster, etcdtui = simulate(release="4.19")
    etcdtui.take_backup()
    update_openshift(cluster, is_minor=is_minor)
    answers = list_backup_answers(etcdtui)
    assert answers == dict.fromkeys(answers, False)
    etcdtui.take_backup()
    assert list_backup_answers(etcdtui) == dict.fromkeys(answers, True)


def test_view_that_has_not_seen_the_update_does_not_outdate_the_new_backup(simulate):
    cluster, etcdtui = simulate(release="4.19")
    earlier = etcdtui.wait(30)
    update_openshift(cluster, is_minor=True)
    etcdtui.take_backup()
    view = replace(etcdtui.wait(30), api=earlier.api, stored_openshift=earlier.stored_openshift)
    assert view.openshift == earlier.openshift and find_latest_current_backup(view)


def test_member_is_replaced_after_an_update_beside_one_that_crashes_every_few_minutes(simulate):
    cluster, etcdtui = simulate(release="4.19", size=5)
    etcdtui.take_backup()
    update_openshift(cluster, is_minor=False)
    keep_restarting(cluster, NODE_1, 137, 900)
    inject(cluster, "wal", NODE_3)
    etcdtui.wait(60)
    cluster.hosts[NODE_1].restart_exit_code = None
    etcdtui.run(etcdtui.plan(ReplaceRequest(0xA3)))
    assert len(cluster.voting_hosts) == 5


@pytest.mark.parametrize(("event", "machine"), [("reboot", "colleague"), ("rollout", ".")])
def test_crashes_still_count_in_a_new_process_after_etcd_has_got_a_new_start(simulate, event, machine):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    host = cluster.hosts[NODE_3]
    keep_restarting(cluster, NODE_3, 137, 600)
    assert ask(etcdtui, "status").exit_code == 1
    host.restart_exit_code = None
    if event == "reboot":
        inject(cluster, "off", NODE_3)
        host.power_on()
    else:
        start_rollout(cluster)
        cluster.advance_until(lambda: not host.etcd.attempt)
    cluster.advance(600)
    directory = etcdtui.directory / machine
    assert "kept ending" in run_command(cluster, directory, f"maintenance {NODE_2}").text
    assert run_command(cluster, directory, "status").exit_code == 1
    cluster.advance(900)
    assert ask(etcdtui, f"maintenance {NODE_2}").exit_code == 0


def test_almost_full_disk_keeps_the_other_nodes_up_until_it_is_repaired(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    inject(cluster, "disk almost full", NODE_3)
    view = observe_for_take_down(etcdtui.monitor)
    (blocker,) = check_take_down(view, 0xA2).blockers
    assert blocker.next_step.problem == Cause.DISK_ALMOST_FULL and check_take_down(view, 0xA3).allowed


def test_steady_disks_with_gigabytes_to_spare_only_warn(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    for host in cluster.hosts.values():
        host.disk = replace(host.disk, free=13 << 30)
    verdict = check_take_down(observe_for_take_down(etcdtui.monitor), 0xA2)
    assert verdict.allowed and "almost full" in verdict.message


@pytest.mark.parametrize("command", ["restore --dry-run", "verify last"])
def test_refusal_names_the_only_backup_that_is_passed_over(simulate, command):
    cluster, etcdtui = simulate(release="4.12")
    stamp = take_cron_backup(cluster, NODE_2, force=True, directory=UPDATE_BACKUP_DIRECTORY)
    inject(cluster, "wiped", *cluster.hosts)
    text = " ".join(ask(etcdtui, command).text.split())
    assert f"There is the backup {stamp}" in text and "No usable backup" not in text


def test_takeover_with_another_clusters_kubeconfig_stores_no_id_of_that_cluster(tmp_path, monkeypatch):
    stored_ids, import_run = [], Journal.import_run

    def note_id(journal, run, *args):
        stored_ids.append(run.make_header().openshift_id)
        return import_run(journal, run, *args)

    monkeypatch.setattr(Journal, "import_run", note_id)
    case = (
        "enter-lost,4.16,3,ssh,resume,10100090,backups=in-store,leaves=killed,at=274,hours=72,"
        "returns=colleague,kubeconfig=other-at-resume,power-cut,no-backup,restored-before,script-leftovers,skips"
    )
    result = Trials(tmp_path).run(parse_case(case))
    assert not result.signature
    assert stored_ids in ([""], [OPENSHIFT_ID])


def test_expired_token_is_not_taken_for_a_missing_permission(simulate):
    cluster, etcdtui = simulate(release="4.5")
    inject(cluster, "off", NODE_3)
    cluster.api.expire_token()
    etcdtui.wait(120)
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(ReplaceRequest(0xA3))
    assert refusal.value.code is Refusal.NO_API and "oc login" in str(refusal.value)


def test_waiting_learner_is_no_vote_for_status_or_the_restore(simulate):
    cluster, etcdtui = simulate(release="4.19")
    cluster.etcd.quorum.update_member(0xA3, learner=True)
    inject(cluster, "wal", NODE_2)
    for host in cluster.hosts.values():
        host.power_off()
        host.power_on()
    cluster.advance(600)
    status = " ".join(ask(etcdtui, "status").text.split())
    assert "unknown which members vote" in status and "whether a restore is needed" in status
    assert "YES" in ask(etcdtui, "restore --dry-run").text


def test_member_that_was_promoted_since_the_last_member_list_is_a_vote(simulate):
    cluster, etcdtui = simulate(release="4.19")
    earlier = etcdtui.wait(30).members
    inject(cluster, "wal", NODE_2, settle_seconds=0)
    inject(cluster, "stopped", NODE_1, NODE_3)
    etcdtui.wait(60)
    survey = etcdtui.operations.survey_for_restore()
    members = tuple(replace(member, learner=member.id == 0xA3) for member in earlier.value.members)
    view = replace(survey.view, members=replace(earlier, value=replace(earlier.value, members=members)))
    assert advise_restore(view, survey.survivors, ()).need is RestoreNeed.NO
