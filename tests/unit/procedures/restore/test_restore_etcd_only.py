"""The restore of OpenShift 4.18 and later, which stops only etcd."""

from pathlib import Path

from etcdtui.procedures.engine.procedure import (
    HostCommand,
)
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.script_output import parse_script_progress
from tests.support.records import rebuild_from_record
from tests.support.restore.builders import (
    get_plan_step,
    list_step_keys,
    make_backup_copy,
    make_host_report,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
)
from tests.support.restore.etcd_only_release import (
    RELATED_FILES,
    SCRIPT,
    etcd_only_sandbox,
    make_etcd_only_plan,
    make_etcd_only_survey,
)
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["etcd_only_sandbox", "sandbox"]

NODES = ("masternode1", "masternode2", "masternode3")


def make_etcd_only_decision() -> RestoreDecision:
    return make_etcd_only_plan().decision


# -- the plan


def test_plan_stops_only_etcd_and_redeploys_only_etcd() -> None:
    keys = list_step_keys(make_etcd_only_plan())
    assert {key.split()[1] for key in keys if key.startswith(("stop ", "redeploy "))} == {"etcd"}
    stop = get_plan_step(make_etcd_only_plan(), "stop etcd masternode1")
    assert not stop.skippable and not get_plan_step(make_etcd_only_plan(), "aside masternode1").skippable


def test_manifest_is_moved_directly_if_disable_etcd_sh_is_missing() -> None:
    stop = make_restore_plan(make_etcd_only_survey(related_files=frozenset())).get_step(
        "stop etcd masternode1"
    )
    assert isinstance(stop.action, HostCommand) and "mv -n" in " ".join(stop.argv)


def test_restore_method_is_chosen_by_the_recovery_hosts_script_not_by_an_updated_hosts_script() -> None:
    reports = {
        n: make_host_report(n, **({"script": SCRIPT, "related_files": RELATED_FILES} if n == 1 else {}))
        for n in (1, 2, 3)
    }
    surviving = make_survivors(900, 900, 900, running=frozenset({3}))
    decision = make_restore_plan(
        make_restore_survey(make_backup_copy(), reports=reports, surviving=surviving), host="masternode3"
    ).decision
    assert not decision.etcd_only


def test_etcd_only_plan_is_rebuilt_identically_from_the_journal() -> None:
    first = make_etcd_only_plan()
    again = rebuild_from_record(first)
    assert [(s.key, s.host, s.argv, s.gate) for s in again.steps] == [
        (s.key, s.host, s.argv, s.gate) for s in first.steps
    ]
    assert again.decision == first.decision


def test_every_step_has_an_estimated_duration_and_the_redeployment_patch_is_shown() -> None:
    assert all(step.duration > 0 for step in make_etcd_only_plan().steps)
    assert "forceRedeploymentReason" in " ".join(get_plan_step(make_etcd_only_plan(), "redeploy etcd").argv)


# -- what the scripts print and do


def test_completion_banner_and_nonempty_directory_error_are_parsed() -> None:
    before = "...stopping etcd-pod.yaml\nWaiting for container etcd to stop\n..complete\n"
    moved = f"{before}Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup\n"
    progress = parse_script_progress(
        f"{moved}starting restore-etcd static pod\n##\n#  SNAPSHOT RESTORE COMPLETED  #\n##\n"
    )
    assert progress.completed and progress.restore_pod_started and not progress.error
    assert "reports that the restore is complete" in progress.message
    full = parse_script_progress(
        f"{moved}folder /var/lib/etcd is not empty, please review and remove all files in it\n"
    )
    assert "contains other files" in full.error and full.old_data_moved and not full.completed


def test_safety_copy_leaves_the_revision_file_in_place_for_the_script(
    etcd_only_sandbox: RestoreSandbox,
) -> None:
    etcd_only_sandbox.set_running()
    etcd_only_sandbox.run_command("stop etcd masternode1")
    etcd_only_sandbox.recovery_host.path("/var/lib/etcd/revision.json").write_text('{"maxRaftIndex": 900}')
    etcd_only_sandbox.recovery_host.path("/var/lib/etcd/member-removed-archive-1/db").write_text("old")
    for _ in range(2):
        etcd_only_sandbox.run_command("safe")
        assert etcd_only_sandbox.check_goal("safe")[0], etcd_only_sandbox.check_goal("safe")
    data = etcd_only_sandbox.recovery_host.path("/var/lib/etcd/member").parent
    assert {p.name for p in data.iterdir()} == {"member", "revision.json"}
    assert (
        Path(etcd_only_sandbox.decision.safety_copy, "revision.json").read_text() == '{"maxRaftIndex": 900}'
    )
