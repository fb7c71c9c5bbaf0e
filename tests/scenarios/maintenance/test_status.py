"""status shows a reservation and an unfinished rolling run, and neither changes its verdict."""

from etcdtui.procedures.maintenance.prepare import PrepareRequest
from etcdtui.procedures.maintenance.rolling import RollingRequest
from etcdtui.procedures.states import StepState
from tests.search.agreement.cold_start import run_command
from tests.sim.cluster import NODE_2
from tests.sim.reboot_commands import RebootCommands
from tests.sim.user import User


def test_reservation_is_shown_until_its_node_has_returned_and_changes_no_verdict(simulate, tmp_path):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()

    def read_status():
        status = run_command(cluster, tmp_path / "colleague", "status --json --fail-on warning").json
        sentences = [item["sentence"] for item in status["findings"] if item["code"] == "node-reserved"]
        return sentences, [status[key] for key in ("headline", "exit_code", "next_steps")]

    _, verdict = read_status()
    etcdtui.complete(etcdtui.plan(PrepareRequest(0xA2)))
    (sentence,), reserved_verdict = read_status()
    assert sentence.startswith(f"{NODE_2} is reserved for a reboot by") and reserved_verdict == verdict
    cluster.hosts[NODE_2].power_off()
    cluster.hosts[NODE_2].power_on()
    cluster.advance(180)
    assert read_status()[0] == []


def test_interrupted_rolling_run_is_shown_to_its_owner_and_to_a_colleague(simulate, tmp_path):
    cluster, etcdtui = simulate()
    state = tmp_path / "owner/etcdtui"
    state.mkdir(parents=True)
    (state / "journal").symlink_to(etcdtui.directory / "journal")
    with RebootCommands(cluster).installed():
        plan = etcdtui.plan(RollingRequest("reboot"))
        assert etcdtui.run(plan, User().at(f"back {NODE_2}", StepState.DONE, etcdtui.kill)) is None
        output = run_command(cluster, tmp_path / "colleague", "status")
        assert f"has reached {NODE_2}" in output.text and output.exit_code == 0
        cluster.advance(3600)
        output = run_command(cluster, state.parent, "status")
        assert f"etcdtui resume {plan.id} --yes" in output.text and output.exit_code == 0
        etcdtui.resume(plan)
    assert "rolling" not in run_command(cluster, state.parent, "status").text.replace(str(tmp_path), "")
