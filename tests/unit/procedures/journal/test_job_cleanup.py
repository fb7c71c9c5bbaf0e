"""Job records on hosts are removed after a run, for all its attempts and for abandoned runs."""

from dataclasses import dataclass, field
from pathlib import Path

import pytest

from etcdtui.errors import EtcdTuiError, NotAllowed, Unreachable
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.jobs.job_cleanup import clean_up_job_records
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.background_jobs import Job
from tests.support.clusters.views import NOW
from tests.support.procedures.fakes import FakeJobs, make_job_step, make_procedure, run_procedure


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def test_job_records_of_all_attempts_are_removed(journal):
    jobs = FakeJobs(status=1)

    def succeed_from_now_on() -> None:
        jobs.status = 0

    jobs.on_finish = succeed_from_now_on
    finished, _ = run_procedure(
        make_procedure(make_job_step()), journal, UserAnswer(UserChoice.RETRY), jobs=jobs
    )
    assert finished.ending is Ending.DONE
    assert jobs.started == ["test-1-long", "test-1-long-2"] == jobs.removed


@dataclass
class FakeJobHosts:
    """Hosts with job records. ``errors`` maps a host or a job to the error that its cleanup raises."""

    errors: dict[str, EtcdTuiError] = field(default_factory=dict)
    requests: list[tuple[str, str]] = field(default_factory=list)

    def remove_record(self, host: str, job: Job) -> None:
        self.requests.append((host, job.id))
        for key in (host, job.id):
            if key in self.errors:
                raise self.errors[key]


def record_run_with_jobs(journal: Journal, id_: str, *hosts: str, abandoned: bool = True) -> None:
    record, _ = journal.open_run(make_procedure(make_job_step(), id_=id_), NOW)
    for number, host in enumerate(hosts, 1):
        facts = {"job": f"{id_}-{number}", "directory": "/var/tmp/jobs", "argv": ["true"]}
        record.write(NOW, "command", "long", host=host, **facts)
    record.close()
    if abandoned:
        journal.abandon(id_, "It was rebuilt.", NOW)


def run_cleanup(journal: Journal, hosts: FakeJobHosts) -> list[tuple[str, str]]:
    hosts.requests.clear()
    clean_up_job_records(journal, "test-9", hosts.remove_record, lambda: NOW)
    return hosts.requests


def test_abandoned_runs_are_cleaned_up_once_and_interrupted_runs_are_kept(journal):
    record_run_with_jobs(journal, "test-1", "m1", "m2")
    record_run_with_jobs(journal, "test-2", "m3", abandoned=False)
    record_run_with_jobs(journal, "test-9", "m1", abandoned=False)
    assert run_cleanup(journal, FakeJobHosts()) == [
        ("m1", "test-9-1"),
        ("m1", "test-1-1"),
        ("m2", "test-1-2"),
    ]
    assert run_cleanup(journal, FakeJobHosts()) == [("m1", "test-9-1")]


def test_unreachable_host_is_tried_once_per_cleanup_and_retried_in_the_next(journal):
    record_run_with_jobs(journal, "test-1", "m1", "m1", "m2")
    record_run_with_jobs(journal, "test-9", abandoned=False)
    hosts = FakeJobHosts({"m1": Unreachable("m1 is gone.")})
    assert run_cleanup(journal, hosts) == [("m1", "test-1-1"), ("m2", "test-1-3")]
    hosts.errors.clear()
    assert len(run_cleanup(journal, hosts)) == 3
    assert run_cleanup(journal, hosts) == []


def test_running_job_keeps_its_record_until_a_later_cleanup(journal):
    record_run_with_jobs(journal, "test-1", "m1", "m1")
    record_run_with_jobs(journal, "test-9", abandoned=False)
    both = [("m1", "test-1-1"), ("m1", "test-1-2")]
    assert run_cleanup(journal, FakeJobHosts({"test-1-1": NotAllowed("It still runs.")})) == both
    assert run_cleanup(journal, FakeJobHosts()) == both
    assert run_cleanup(journal, FakeJobHosts()) == []


def test_entries_with_an_invalid_job_id_or_directory_are_ignored(journal):
    record, _ = journal.open_run(make_procedure(make_job_step(), id_="test-9"), NOW)
    for facts in ({"job": "../x", "directory": "/a"}, {"job": "x", "directory": "/"}, {"job": "x"}):
        record.write(NOW, "command", "long", host="m1", argv=["true"], **facts)
    record.close()
    assert run_cleanup(journal, FakeJobHosts()) == []
