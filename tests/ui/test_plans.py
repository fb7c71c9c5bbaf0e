"""The plans of real procedures on the smallest screen, with everything needed for the decision."""

from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.probes.probe import ConnectionAttempt, MemberProbeResult, Port
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.maintenance import one_node
from etcdtui.procedures.member import leadership
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.ui.widgets.item_list import ItemList
from tests.sim.cluster import NODE_1, NODE_2
from tests.sim.faults import inject
from tests.support.backups.backup_requests import plan_backup_request
from tests.support.backups.backup_scenarios import make_backup_plan, make_view_with_hosts
from tests.support.clusters.maintenance_views import make_maintenance_ready_view
from tests.support.clusters.views import make_host_view
from tests.support.procedures.replacements import CRASHING, OFF, planned
from tests.support.tiers import parametrize_by_tier
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame

PROCEDURE_ID = "plan-20260921-101112-ab12"


def find_etcdctl():
    return "masternode1", ClientAccess("/ca", "/crt", "/key")


def plan_with_longest_warning(simulate, fault, *numbers, size=3):
    """The probe finds out only that connections are refused."""
    cluster, etcdtui = simulate(size=size)
    cluster.machine_config.create_pool()
    inject(cluster, fault, *(f"masternode{number}" for number in numbers))
    refused = SourceFailure(Fault.REFUSED, "connection refused")
    attempts = [ConnectionAttempt(host, Port.CLIENT, "", False, problem=refused) for host in (NODE_1, NODE_2)]
    etcdtui.monitor.probe_member = lambda *_: MemberProbeResult(attempts=tuple(attempts), duration=0.1)
    ids = [0xA0 + number for number in numbers]
    return etcdtui.plan(ReplaceRequest(ids[0], ids))


PLANS = {
    "backup": lambda _: make_backup_plan(),
    "backup-second-node": lambda _: plan_backup_request(
        BackupRequest(),
        view=make_view_with_hosts(lambda n: make_host_view(n, access_method=AccessMethod.API)),
    ),
    "maintenance": lambda _: one_node.plan_maintenance(
        make_maintenance_ready_view(), 0xA1, find_etcdctl, procedure_id=PROCEDURE_ID
    ),
    "leadership": lambda _: leadership.plan_leadership_transfer(
        make_maintenance_ready_view(), 0xA2, find_etcdctl, procedure_id=PROCEDURE_ID
    ),
    "replacement": lambda simulate: plan_with_longest_warning(simulate, CRASHING, 3),
    "replacement-machine": lambda simulate: plan_with_longest_warning(simulate, OFF, 3),
    "replacement-two": lambda simulate: plan_with_longest_warning(simulate, OFF, 4, 5, size=5),
}


@parametrize_by_tier("name", PLANS, quick=[0, 4])
async def test_plan_can_be_read_to_its_end_at_80x24(simulate, name):
    procedure = PLANS[name](simulate)
    async with drive_app(procedures=fakes.FakeProcedures(procedure)) as driver:
        await driver.press("b")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        assert_frame(driver.app, f"plan-{name}-80x24")
        await driver.press("end")
        last = driver.app.screen.run.phases[-1]  # type: ignore[attr-defined]
        assert last.title in driver.text
        titles = [step.title.partition(" (")[0] for step in procedure.steps]  # without the member it is for
        assert not [title for title in titles if len(title.split()) > 6], "a verb and few words"


@parametrize_by_tier(("size", "wrapped_count"), [((60, 24), 1), ((80, 24), 0)], quick=[0])
async def test_step_takes_a_second_line_only_if_its_title_needs_it(simulate, size, wrapped_count):
    procedure = simulate(planned(CRASHING))[1].prepared
    async with drive_app(size=size, procedures=fakes.FakeProcedures(procedure)) as driver:
        await driver.press("b")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        await driver.press("enter")
        await driver.emit(
            [StepChanged("remove", StepState.WAITING, "Remove it?", (UserChoice.PROCEED, UserChoice.STOP))]
        )
        driver.time[0] += 59
        driver.app.screen.show_run()  # type: ignore[attr-defined]
        await driver.settle()
        steps = driver.app.screen.query_one(ItemList)
        assert len(steps._wrapped_lines) == len(steps.items) + wrapped_count
        assert "waiting for you  59 s" in driver.text, driver.text


async def test_member_removal_confirmation_shows_the_main_facts_and_the_short_etcdctl_command(simulate):
    _, etcdtui = simulate(planned(CRASHING))
    procedure = etcdtui.prepared
    gate = procedure.get_step("remove").make_gate(etcdtui.monitor)
    assert gate.kind is GateKind.PHRASE and gate.phrase == "masternode3"
    async with drive_app(procedures=fakes.FakeProcedures(procedure)) as driver:
        await driver.press("b")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        await driver.press("enter")
        await driver.emit(
            [
                StepChanged(
                    "remove", StepState.WAITING, gate.prompt, (UserChoice.PROCEED, UserChoice.STOP), gate
                )
            ]
        )
        assert_frame(driver.app, "gate-remove-80x24")
        assert "$ etcdctl member remove a3" in driver.text
        await driver.press("tab", "d")
        assert "crictl" in driver.text or "member remove" in driver.text, "the exact command"
