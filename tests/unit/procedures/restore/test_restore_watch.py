"""The watchdog for cluster-restore.sh: which container is still running, for how long, and what to do."""

import pytest

from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import JobStatus
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.script_progress import make_script_watcher
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from tests.support.procedures.fakes import (
    FAST_INTERVALS,
    FakeJobs,
    FakeUser,
    make_job_step,
    make_procedure,
    run_procedure,
)
from tests.support.restore.quorum_builders import make_quorum_plan, make_quorum_survey
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["sandbox"]

WAITING_OUTPUT = "...stopping etcd-pod.yaml\nWaiting for container etcd to stop\n"


def watch_script(restore_sandbox: RestoreSandbox, output: str, quiet: float = 0.0) -> JobStatus:
    return make_script_watcher(restore_sandbox.decision)(restore_sandbox.context, output, quiet)


def test_normal_wait_for_a_container_to_stop_raises_no_alarm(sandbox: RestoreSandbox) -> None:
    status = watch_script(sandbox, f"{WAITING_OUTPUT}{'.' * 8}")
    assert (
        status.message == "It has waited 8 seconds for the container etcd to stop (usually up to 40 seconds)."
        and not status.alarm
    )


def test_long_wait_raises_an_alarm_that_names_the_container_and_how_to_stop_it(
    sandbox: RestoreSandbox,
) -> None:
    sandbox.set_running("etcd")
    sandbox.recovery_host.path("/etc/kubernetes/manifests/etcd-pod.yaml").unlink()
    status = watch_script(sandbox, f"{WAITING_OUTPUT}{'.' * 45}")
    assert "waited 45 seconds for the container etcd to stop (usually up to 40 seconds)" in status.alarm
    assert "it is still running (crictl: 0123456789abcdef Running etcd)" in status.alarm
    assert "sudo crictl stop ID" in status.alarm
    assert status.alarm_key == "etcd" and "etcd-pod.yaml" not in status.alarm


def test_alarm_names_the_etcd_manifest_as_the_cause_if_it_was_put_back(sandbox: RestoreSandbox) -> None:
    sandbox.set_running("etcd")
    status = watch_script(sandbox, f"{WAITING_OUTPUT}{'.' * 45}")
    assert "etcd-pod.yaml is back, so the kubelet keeps starting it" in status.alarm


def test_alarm_reports_that_crictl_is_not_responding(
    sandbox: RestoreSandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    assert "crictl is not responding there" in watch_script(sandbox, f"{WAITING_OUTPUT}..", quiet=60).alarm


def test_script_that_prints_nothing_for_minutes_raises_an_alarm_that_offers_undo(
    sandbox: RestoreSandbox,
) -> None:
    output = f"{WAITING_OUTPUT}complete\nMoving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup\n"
    assert watch_script(sandbox, output, quiet=20) == JobStatus("It has moved the old data away.")
    status = watch_script(sandbox, output, quiet=300)
    assert "printed nothing for 5 min" in status.alarm and ":undo" in status.alarm


def test_restore_step_has_a_watchdog(sandbox: RestoreSandbox) -> None:
    (step,) = [s for s in make_steps_for_decision(sandbox.decision) if s.key == "restore"]
    assert step.action.watch is not None


def test_quorum_restore_script_has_a_watchdog_that_names_it(sandbox: RestoreSandbox) -> None:
    step = make_quorum_plan(make_quorum_survey(900, 950, 900)).get_step("restore")
    status = step.action.watch(sandbox.context, "", 300.0)
    assert f"quorum-restore.sh on {step.host} has printed nothing" in status.alarm
    assert "To undo it" in status.alarm


def test_engine_shows_the_job_status_and_records_each_alarm_once(journal: Journal) -> None:
    polls: list[str] = []

    def watch(context: object, output: str, quiet: float) -> JobStatus:
        polls.append(output)
        return JobStatus("It waits for etcd.", f"Too long, look {len(polls)}.", "etcd")

    watched_plan = make_procedure(make_job_step(watch=watch))
    intervals = type(FAST_INTERVALS)(
        **{f: getattr(FAST_INTERVALS, f) for f in FAST_INTERVALS.__slots__} | {"job_watch_interval": 0.0}
    )
    user = FakeUser()
    run_procedure(watched_plan, journal, user=user, jobs=FakeJobs(polls_needed=6), intervals=intervals)
    assert len(polls) > 2
    assert any("It waits for etcd." in output for output in user.awaited)
    alarms = [e for e in user.events if isinstance(e, StepChanged) and e.message.startswith("Too long")]
    recorded = [e for e in journal.read_run(watched_plan.id).entries if e.kind == "trouble"]
    assert [e.message for e in alarms] == [e.get_text("sentence") for e in recorded] == ["Too long, look 1."]


@pytest.fixture
def journal(tmp_path: object) -> Journal:
    return Journal(tmp_path)  # type: ignore[arg-type]
