"""The fresh backup before a restore: where it is taken, when it is skipped, and how it is verified."""

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import CommandFailed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import HostJob, Step, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.decision import STATIC_PODS, FreshBackup
from etcdtui.procedures.restore.steps import safety_backup
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.clusters.views import make_down_endpoint, make_endpoint, make_healthy_view, make_host_view
from tests.support.procedures.fakes import FakeContext, FakeRunner, FakeUser, make_procedure, run_procedure
from tests.support.restore.builders import (
    GIB,
    make_backup_copy,
    make_host_report,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
    make_view_without_quorum,
)
from tests.support.restore.etcdctl_responses import make_decision_for_first_node
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["sandbox"]


def test_fresh_backup_is_taken_from_the_running_member_with_the_newest_data() -> None:
    survey = make_restore_survey(
        make_backup_copy(), surviving=make_survivors(900, 950, 990, running=frozenset({1, 2}))
    )
    assert safety_backup.choose_fresh_backup_host(survey).host == "masternode2"
    restore_plan = make_restore_plan(survey)
    step = restore_plan.get_step("fresh")
    assert isinstance(step.action, HostJob) and step.host == "masternode2" and step.skippable
    directory = "/home/core/backup/before-restore-20260921-143000"
    assert step.argv[10:12] == ("/usr/local/bin/cluster-backup.sh", directory)
    keys = [s.key for s in restore_plan.steps]
    assert keys.index("fresh") < keys.index("begin")
    assert restore_plan.decision.fresh.host == "masternode2"


def test_fresh_backup_is_skipped_if_no_running_member_is_reachable() -> None:
    all_stopped = make_restore_survey(
        make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset())
    )
    step = make_restore_plan(all_stopped).get_step("fresh")
    assert step.action is None and step.skip_if is not None
    assert "without" not in [
        s.key for s in make_restore_plan(all_stopped).steps
    ]  # the plan already mentions it
    result = step.skip_if(None)  # type: ignore[arg-type]
    assert result.allowed and "no snapshot can be taken" in result.reason
    silent = replace(
        make_host_view(2), link=Reading(None, None, SourceFailure(Fault.SILENT, "No answer."), 1.0)
    )
    away = make_restore_survey(
        make_backup_copy(),
        view=make_view_without_quorum(hosts=(make_host_view(1), silent, make_host_view(3))),
        surviving=make_survivors(900, 990, 900, running=frozenset({2})),
    )
    assert safety_backup.choose_fresh_backup_host(away).host == ""


# -- on a host


SCRIPT = """#!/bin/sh
[ "$1" = --force ] && shift && echo forced
mkdir -p "$1" && cp {snapshot} "$1/snapshot_2026-09-21_143000__POSSIBLY_DIRTY__.db"
tar -czf "$1/static_kuberesources_2026-09-21_143000__POSSIBLY_DIRTY__.tar.gz" -C / etc/hostname
"""


@pytest.fixture
def backup_step(
    sandbox: RestoreSandbox, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> tuple[RestoreSandbox, Step]:
    (tmp_path / "real.db").write_bytes(REAL_SNAPSHOTS["3.5.1"])
    script = sandbox.recovery_host.path("/usr/local/bin/cluster-backup.sh")
    script.write_text(SCRIPT.format(snapshot=tmp_path / "real.db"))
    script.chmod(0o755)
    for pod in STATIC_PODS:
        directory = f"/etc/kubernetes/static-pod-resources/{pod}-pod-7"
        sandbox.recovery_host.path(f"{directory}/{pod}-pod.yaml").write_text(pod)
        sandbox.recovery_host.path(f"/etc/kubernetes/manifests/{pod}-pod.yaml").write_text(directory)
    url = make_healthy_view().endpoints[0].url
    recovery = replace(sandbox.decision.recovery, client_url=url)
    sandbox.decision = replace(sandbox.decision, recovery=recovery, fresh=FreshBackup("masternode1", 10))
    monkeypatch.setattr(safety_backup, "fetch_host_report", lambda context, host: make_host_report(1))
    return sandbox, safety_backup.make_fresh_backup_steps(sandbox.decision)[0]


def test_fresh_backup_is_taken_by_the_hosts_script_and_then_verified(
    backup_step: tuple[RestoreSandbox, Step],
) -> None:
    host_sandbox, step = backup_step
    assert step.goal is not None and step.skip_if is not None
    assert not step.skip_if(host_sandbox.context).allowed
    with pytest.raises(CommandFailed):
        step.goal.check(host_sandbox.context)
    subprocess.run(step.argv, check=True, capture_output=True)
    result = step.goal.check(host_sandbox.context)
    assert result.allowed and "its checksum matches" in result.reason
    (snapshot,) = Path(host_sandbox.decision.fresh_backup_directory).glob("snapshot_*")
    assert snapshot.stat().st_mode & 0o077 == 0  # it holds every secret of the cluster
    whole = snapshot.read_bytes()
    snapshot.write_bytes(whole[:4096] + bytes([whole[4096] ^ 1]) + whole[4097:])
    result = step.goal.check(host_sandbox.context)
    assert not result.allowed and "is damaged" in result.reason


def test_partial_files_of_an_interrupted_attempt_are_ignored(
    backup_step: tuple[RestoreSandbox, Step],
) -> None:
    host_sandbox, step = backup_step
    subprocess.run(step.argv, check=True, capture_output=True)
    Path(
        host_sandbox.decision.fresh_backup_directory, "snapshot_2026-09-21_142900__POSSIBLY_DIRTY__.db.part"
    ).write_text("half")
    assert step.goal is not None and step.goal.check(host_sandbox.context).allowed


def test_force_flag_is_not_passed_to_a_script_that_does_not_support_it(
    backup_step: tuple[RestoreSandbox, Step],
) -> None:
    host_sandbox, step = backup_step
    script = host_sandbox.recovery_host.path("/usr/local/bin/cluster-backup.sh")
    code = script.read_text().replace('[ "$1" = --force ] && shift && echo forced', "")
    script.write_text(code.replace("#!/bin/sh\n", "#!/bin/sh\n# Others take --force, too.\n"))
    subprocess.run(step.argv, check=True, capture_output=True)
    assert [*Path(host_sandbox.decision.fresh_backup_directory).glob("snapshot_*")]


ETCDCTL = """#!/bin/sh
[ "$ETCDCTL_KEY $ETCDCTL_ENDPOINTS" = "/k/static-pod-resources/etcd-certs/a.key {url}" ] || exit 1
[ "$1 $2" = "snapshot save" ] && cp {snapshot} "$3"
"""


@pytest.mark.parametrize("etcd_pod", ["usual", "restore", "restore, not answering"])
def test_etcdctl_takes_the_fresh_backup_only_while_a_restore_pod_runs(
    backup_step: tuple[RestoreSandbox, Step], tmp_path: Path, etcd_pod: str
) -> None:
    host_sandbox, _ = backup_step
    host, decision = host_sandbox.recovery_host, host_sandbox.decision
    if etcd_pod != "usual":
        host.path("/etc/kubernetes/manifests/etcd-pod.yaml").write_text("a restore pod names no revision")
    url = "elsewhere" if "not answering" in etcd_pod else decision.recovery.client_url
    etcdctl = host.path("/tools/etcdctl")
    etcdctl.write_text(ETCDCTL.format(url=url, snapshot=tmp_path / "real.db"))
    etcdctl.chmod(0o755)
    scripts = host.layout.etcd_scripts
    host.path(f"{scripts}/etcd.env").write_text("export ETCDCTL_KEY=/k/static-pod-certs/a.key")
    host.path(f"{scripts}/etcd-common-tools").write_text(f"dl_etcdctl() {{ PATH={etcdctl.parent}:$PATH; }}")
    step = safety_backup.make_fresh_backup_steps(decision)[0]
    result = subprocess.run(step.argv, check=False, capture_output=True, text=True)
    files = list(Path(decision.fresh_backup_directory).iterdir())
    assert ("forced" in result.stdout) == (etcd_pod == "usual")
    if "not answering" in etcd_pod:
        assert result.returncode == 1 and not files
    else:
        assert result.returncode == 0 and step.goal.check(host_sandbox.context).allowed
        assert [file.stat().st_mode & 0o077 for file in files] == [0, 0]


def test_fresh_backup_is_skipped_if_the_disk_is_full_or_the_member_has_failed(
    backup_step: tuple[RestoreSandbox, Step], monkeypatch: pytest.MonkeyPatch
) -> None:
    host_sandbox, step = backup_step
    assert step.skip_if is not None
    full = make_host_report(1, disks={"folder": (GIB >> 10, "/dev/sda4")})
    monkeypatch.setattr(safety_backup, "fetch_host_report", lambda context, host: full)
    result = step.skip_if(host_sandbox.context)
    assert (
        result.allowed and "only 1.0M is free" in result.reason and "on every host is kept" in result.reason
    )
    host_sandbox.fake_context.current_view = make_healthy_view(
        endpoints=(make_down_endpoint(1), make_endpoint(2), make_endpoint(3))
    )
    result = step.skip_if(host_sandbox.context)
    assert result.allowed and "has stopped responding" in result.reason


@pytest.mark.parametrize("has_space", [True, False])
def test_skipped_fresh_backup_needs_confirmation_before_the_cluster_is_stopped(
    tmp_path: Path, has_space: bool
) -> None:
    fresh, without = safety_backup.make_fresh_backup_steps(
        replace(make_decision_for_first_node(), fresh=FreshBackup("masternode1", 10))
    )

    def full(context: StepContext) -> CheckResult:
        return CheckResult(
            not has_space, "/backup needs 80M, but only 1.0M is free. No fresh backup is taken."
        )

    job = replace(
        fresh, skip_if=full, prechecks=(), goal=None, action=replace(fresh.action, progress_files=None)
    )
    user = FakeUser(UserAnswer(UserChoice.STOP))
    context = FakeContext(make_healthy_view(), FakeRunner("masternode1"))
    finished, _ = run_procedure(make_procedure(job, without), Journal(tmp_path), context=context, user=user)
    states = dict(user.states)
    if has_space:
        assert finished.ending is Ending.DONE and not user.questions
        assert states == {"fresh": StepState.DONE, "without": StepState.SKIPPED}
        return
    assert states["fresh"] is StepState.SKIPPED and finished.ending is Ending.CANCELLED
    (question,) = user.questions
    assert question.step == "without" and "needs 80M" in question.message
    assert question.message.endswith("Continue without a fresh backup?")


def test_failed_fresh_backup_is_explained_by_its_timeout_or_output() -> None:
    survey = make_restore_survey(
        make_backup_copy(), surviving=make_survivors(900, 900, 900, running=frozenset({1}))
    )
    explain = make_restore_plan(survey).get_step("fresh").action.explain
    assert explain is not None
    assert "did not finish within 15 min" in explain(124, "")
    explanation = explain(1, "required dependencies not found\n")
    assert "required dependencies not found" in explanation and "Nothing has been stopped" in explanation
