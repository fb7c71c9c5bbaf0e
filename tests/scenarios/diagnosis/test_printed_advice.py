"""The command line prints all that is needed to take a step."""

import json

import pytest

from etcdtui.cli.health.diagnose_output import print_result
from etcdtui.cli.runs.plan_text import print_plan
from etcdtui.cli.session import print_refusal
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject

START_KUBELET = "$ sudo systemctl start kubelet   # on masternode3"


@pytest.fixture(autouse=True)
def command_line_hints():
    with use_hint_style(()):
        yield


def refuse_plan(etcdtui, request):
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(request)
    return refusal.value


def test_refusal_and_diagnosis_say_where_a_manual_command_runs(simulate, capsys):
    cluster, etcdtui = simulate()
    inject(cluster, "port", NODE_3)
    refusal, view = refuse_plan(etcdtui, RepairRequest(0xA3)), diagnose_members(etcdtui.monitor)
    print_refusal(refusal, view, as_json=False)
    print_result(view, NODE_3, as_json=False)
    assert capsys.readouterr().out.count(")'   # on masternode3") == 2
    print_refusal(refusal, view, as_json=True)
    assert json.loads(capsys.readouterr().out)["next_step"]["run_on"] == NODE_3


def test_refusals_without_quorum_name_the_first_step_and_its_fallback(simulate, capsys):
    cluster, etcdtui = simulate()
    inject(cluster, "port", NODE_2)
    inject(cluster, "wal", NODE_3)
    view = etcdtui.wait(60)
    assert refuse_plan(etcdtui, ReplaceRequest(0xA3)).next_step.node == NODE_2
    print_refusal(refuse_plan(etcdtui, RepairRequest(0xA3)), view, as_json=False)
    output = capsys.readouterr().out
    assert ")'   # on masternode2" in output
    assert "If that is impossible: To restore, run:\n          $ etcdtui restore --dry-run" in output


def test_read_only_diagnosis_shows_the_manual_repair(simulate, capsys):
    cluster, etcdtui = simulate(read_only=True)
    inject(cluster, "stopped", NODE_3)
    etcdtui.wait(20)
    print_result(diagnose_members(etcdtui.monitor), NODE_3, as_json=False)
    assert START_KUBELET in capsys.readouterr().out


def test_discouraged_replacement_names_commands_and_no_keys(simulate, capsys):
    cluster, etcdtui = simulate()
    inject(cluster, "stopped", NODE_3)
    print_plan(etcdtui.plan(ReplaceRequest(0xA3)), steps=False)
    output = capsys.readouterr().out
    assert "etcdtui fix masternode3" in output and START_KUBELET in output and "Esc" not in output


@pytest.mark.parametrize("fault", ["port", "wal"])
def test_disk_is_freed_despite_a_fault_without_a_repair_and_the_plan_names_both(simulate, fault):
    cluster, etcdtui = simulate()
    inject(cluster, "disk almost full", NODE_3)
    inject(cluster, fault, NODE_3)
    summary = dict(etcdtui.plan(RepairRequest(0xA3)).summary)
    assert "almost full" in summary["Cause"] and NODE_3 in summary["Remains"]
