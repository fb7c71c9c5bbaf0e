"""The search with users who leave a run or mix up clusters: its cases, and the harm that it must notice."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.run_advice import RunAdvice
from etcdtui.model.obstacles.shared_run import SharedRun
from etcdtui.monitoring.cluster_identity import ClusterIdentity
from etcdtui.procedures import same_cluster
from etcdtui.procedures.engine.engine import _StepSequence
from tests.search.case import Conduct, Departure, Kubeconfig, LaterFault, parse_case
from tests.search.conduct.drawing import draw_conduct
from tests.search.generation import draw_unprepared_case
from tests.search.properties import Violation
from tests.search.report import format_failure
from tests.search.takeover import lose_laptop

# Those of CI have found bugs: a stopped restore pod, and a foreign login while no host has data.
SEEDS_BY_TIER = {"ci": (1107, 1257), "all": range(1000, 1040)}


def draw(seed):
    return draw_conduct(draw_unprepared_case(seed), share=1.0)


def keep_declined_runs(monkeypatch):
    monkeypatch.setattr(_StepSequence, "_end_unchanged_run", lambda self: None)
    monkeypatch.setattr(SharedRun, "has_changed_nothing", False)


def advise_only_the_run(monkeypatch):
    monkeypatch.setattr(RunAdvice, "place_step", lambda self, steps, problems: (self.step,))


def hold_nothing_back(monkeypatch):
    monkeypatch.setattr(RunAdvice, "_holds_back", lambda *args: False)


def trust_any_login(monkeypatch):
    monkeypatch.setattr(ClusterIdentity, "require_match", lambda self: None)
    monkeypatch.setattr(same_cluster, "get_live_cluster_id", lambda view: "")


def test_every_conduct_is_drawn_and_read_back_from_its_text():
    cases = list(map(draw, range(200)))
    assert [parse_case(str(case)) for case in cases] == cases
    for name, values in (("leaves", Departure), ("later", LaterFault), ("kubeconfig", Kubeconfig)):
        assert {getattr(case.conduct, name) for case in cases} == set(values)


def test_conduct_changes_only_the_events_and_the_login_of_a_seed():
    for case in map(draw_unprepared_case, range(50)):
        drawn = draw(case.seed)
        user = replace(drawn.user, login=case.user.login)
        assert replace(drawn, conduct=Conduct(), occurrences=case.occurrences, user=user) == case
        assert draw_conduct(case, share=0.0) == case


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=pytest.mark.tier(tier))
        for tier, seeds in SEEDS_BY_TIER.items()
        for seed in seeds
    ],
)
def test_procedure_with_a_seeded_conduct_has_every_property(trials, seed):
    result = trials.run(draw(seed))
    assert not result.signature, format_failure(result)


@pytest.mark.tier("ci")
def test_advice_to_start_a_host_that_must_stay_off_is_reported(trials, monkeypatch):
    hold_nothing_back(monkeypatch)
    case = "restore-outage,4.16,3,ssh,resume,1,power-cut"
    with pytest.raises(Violation, match="needs a host off"):
        lose_laptop(trials, case, trials.count_steps(parse_case(case)) // 4, "after")


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("remove_protection", "seed", "harm"),
    [
        (keep_declined_runs, 5069, "restore went on although its owner had declined it"),
        (advise_only_the_run, 5206, "filling-disk is not cured beside an open replace"),
        (trust_any_login, 5017, "wrote to another cluster"),
    ],
)
def test_drawn_case_finds_the_harm_only_without_its_protection(
    trials, monkeypatch, remove_protection, seed, harm
):
    result = trials.run(draw(seed))
    assert not result.signature, format_failure(result)
    remove_protection(monkeypatch)
    assert harm in trials.run(draw(seed)).signature
