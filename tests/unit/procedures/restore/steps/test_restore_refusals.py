"""The cases in which a restore is refused before anything runs on a host."""

from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.conditions import CheckState, get_check_state
from etcdtui.procedures.engine.procedure import Procedure, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.conditions import check_quorum_as_accepted
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.states import Ending, UserChoice
from tests.support.clusters.views import make_down_endpoint, make_endpoint, make_healthy_view
from tests.support.procedures.fakes import (
    FakeContext,
    FakeRunner,
    FakeUser,
    UserAnswer,
    answer_proceed,
    make_check_step,
    make_procedure,
    run_procedure,
)
from tests.support.restore.builders import (
    GIB,
    make_backup_copy,
    make_host_report,
    make_member,
    make_restore_decision,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
    make_view_without_quorum,
)
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["sandbox"]

FOREIGN = make_backup_copy(name="other", members=(make_member(9, peer_urls=(), client_urls=()),))
FULL = {name: (GIB >> 4, "/dev/sda4") for name in ("data", "parent", "folder")}


@pytest.mark.parametrize(
    ("backup", "reason"),
    [
        (make_backup_copy(manifest=False, damage="It is torn."), "It is torn"),
        (make_backup_copy(file_count=1), "is incomplete"),
        (FOREIGN, "from another cluster"),
    ],
    ids=["damaged", "incomplete", "foreign"],
)
def test_backup_that_is_damaged_incomplete_or_from_another_cluster_is_refused(
    backup: BackupCopy, reason: str
) -> None:
    with pytest.raises(NotAllowed, match=reason):
        make_restore_plan(make_restore_survey(backup), backup=backup.file_set.stamp)


def test_restore_is_refused_without_enough_disk_space() -> None:
    full = {n: make_host_report(n, disks=FULL) for n in (1, 2, 3)}
    with pytest.raises(NotAllowed, match="64M free but needs"):
        make_restore_plan(make_restore_survey(make_backup_copy(), reports=full))


# -- typed phrases


def run_step_with_phrase(
    restore_plan: Procedure, key: str, text: str, tmp_path: Path
) -> tuple[Ending, list[str]]:
    """Run a single step, type ``text`` at its gate, and stop at any further prompt."""
    user = FakeUser(answer_proceed(text), UserAnswer(UserChoice.STOP))
    ran: list[str] = []
    after = make_check_step(
        key="after", prechecks=(lambda context: ran.append("after") or CheckResult(True, "So."),)
    )
    alone = make_procedure(restore_plan.get_step(key), after, id_=f"typed-{len(list(tmp_path.iterdir()))}")
    finished, user = run_procedure(
        alone, Journal(tmp_path), user=user, context=FakeContext(make_view_without_quorum())
    )
    return finished.ending, [*ran, *(q.message for q in user.questions)]


@pytest.mark.parametrize(
    ("key", "phrase", "changes"),
    [
        ("accept release", "accept 4.16.2 on 4.16.3", {"version": "4.16.2"}),
        ("accept release", "accept 4.15.2 on 4.16.3", {"version": "4.15.2"}),
    ],
    ids=["other z-stream", "other minor release"],
)
def test_risk_is_accepted_only_by_typing_the_exact_phrase(
    key: str, phrase: str, changes: dict[str, str], tmp_path: Path
) -> None:
    survey = make_restore_survey(
        make_backup_copy(**changes), surviving=make_survivors(900, 900, 900, running=frozenset({1}))
    )  # type: ignore[arg-type]
    restore_plan = make_restore_plan(survey)
    assert restore_plan.get_step(key).gate.phrase == phrase and not restore_plan.get_step(key).skippable
    for wrong in ("yes", phrase.upper(), phrase[:-1], ""):
        ending, messages = run_step_with_phrase(restore_plan, key, wrong, tmp_path)
        assert ending is Ending.CANCELLED and "after" not in messages, wrong
        assert any("Nothing has run" in message for message in messages), wrong
    ending, messages = run_step_with_phrase(restore_plan, key, phrase, tmp_path)
    assert ending is Ending.DONE and "after" in messages


# -- a quorum that came back


def test_restore_is_refused_if_quorum_returned_after_planning() -> None:
    stopped = make_survivors(700, 700, 700, running=frozenset())
    decision = make_restore_decision(make_restore_survey(make_backup_copy(), surviving=stopped))

    def check_view(view: ClusterView) -> tuple[bool, str]:
        verdict = check_quorum_as_accepted(decision)(cast(StepContext, FakeContext(view)))
        return verdict.allowed, verdict.reason

    assert check_view(make_view_without_quorum())[0]
    for view in (
        make_healthy_view(),
        make_healthy_view(endpoints=(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))),
    ):
        allowed, reason = check_view(view)
        assert not allowed and "has returned" in reason and "plan again" in reason
    # The user accepted the loss of a healthy cluster when this plan was made.
    accepted = make_restore_plan(
        make_restore_survey(make_backup_copy(), view=make_healthy_view(), surviving=stopped)
    )
    assert "quorum" not in [condition.name for condition in accepted.conditions]


def test_typed_confirmation_is_required_even_if_no_other_host_is_reachable(sandbox: RestoreSandbox) -> None:
    """The recovery host's own etcd, the only one left, is stopped too."""
    silent = replace(sandbox.other_node, reached=False)
    for others in ((), (silent,)):
        decision = replace(sandbox.decision, others=others)
        for is_etcd_only in (False, True):
            steps = make_steps_for_decision(replace(decision, etcd_only=is_etcd_only))
            first_gate = next(step for step in steps if step.key == "begin")
            assert first_gate.gate.phrase == decision.phrase and not first_gate.skippable
            assert dict(first_gate.gate.facts)["Stops"] == "etcd and the API on masternode1"


@pytest.mark.parametrize(
    ("host_states", "expected"),
    [
        (("running etcd", "running etcd", "data"), CheckState.UNKNOWN),
        (("running etcd", "no-runtime", "data"), CheckState.UNKNOWN),
        (("running etcd", "data", "data"), CheckState.HOLDS),
    ],
)
def test_unknown_quorum_counts_as_lost_only_if_etcd_is_stopped_on_most_hosts(host_states, expected):
    decision = make_restore_decision(make_restore_survey(make_backup_copy()))
    runners = [FakeRunner(node.host) for node in decision.stopped_nodes]
    for runner, state in zip(runners, host_states, strict=True):
        runner.on("etcdtui-restore-state", out=f"state\n{state}\nend\n")
    context = FakeContext(make_healthy_view(endpoints=(), api=Reading()), *runners)
    assert get_check_state(check_quorum_as_accepted(decision)(context)) is expected
