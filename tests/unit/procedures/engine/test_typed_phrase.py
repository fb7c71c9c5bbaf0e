"""Only the exact phrase confirms a gate, because host names often contain each other."""

import pytest

from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Gate
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind, UserChoice
from tests.support.procedures.fakes import (
    FakeJobs,
    answer_proceed,
    make_job_step,
    make_procedure,
    run_procedure,
)


@pytest.mark.parametrize("typed", ["master10", "master1 master2", "old-master1", "master", "1", "MASTER1"])
def test_command_is_not_run_if_the_typed_phrase_only_resembles_the_required_one(typed, tmp_path):
    plan, jobs = make_procedure(make_job_step(gate=Gate(GateKind.PHRASE, "master1"))), FakeJobs()
    finished, _ = run_procedure(
        plan, Journal(tmp_path), answer_proceed(typed), UserAnswer(UserChoice.STOP), jobs=jobs
    )
    assert (finished.ending, jobs.started) == (Ending.CANCELLED, [])
