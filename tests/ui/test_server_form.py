"""The form that asks for a bare-metal server."""

from contextlib import asynccontextmanager
from dataclasses import replace

import pytest
from textual import events

from etcdtui.errors import NotAllowed
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerOptions, ServerRequired
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app, send_key_burst
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")

OLD_SERVER = ServerChoice(
    "redfish-virtualmedia://192.0.2.13/redfish/v1/Systems/1",
    boot_mac="52:54:00:00:00:03",
    root_device="/dev/sda",
    verifies_certificate=False,
)
OPTIONS = ServerOptions(
    "masternode3",
    OLD_SERVER,
    "BMC 192.0.2.13",
    True,
    {"spare-0": "BMC 192.0.2.20, available"},
)
NEW_SERVER = ServerChoice(
    "ipmi://192.0.2.14", "jkadmin", " q?:  hunter2", "52:54:00:00:00:04", "/dev/vdb", True
)
NEW_SERVER_KEYS = "j\ripmi://192.0.2.14\r \rjkadmin\r q?:  hunter2\r52:54:00:00:00:04\r/dev/vdb\r"


@asynccontextmanager
async def open_form(command="replace masternode3", options=OPTIONS):
    refusal = ServerRequired("A bare-metal server must take the place of masternode3.", options)
    async with drive_app(
        fakes.make_member_down_view(), procedures=fakes.FakeProcedures(refusal=refusal)
    ) as driver:
        await driver.run_command(command)
        await driver.wait_for_screen("ServerScreen")
        driver.procedures.refusal = None
        yield driver


async def submit(driver, *keys):
    await driver.press(*keys)
    await driver.wait_for_screen("ProcedureScreen")
    return driver.procedures.requests[-1]


@pytest.mark.tier("quick")
async def test_same_server_is_the_default_and_the_form_closes_once_the_plan_is_started():
    async with open_form() as driver:
        assert_frame(driver.app, "server-form-80x24")
        assert await submit(driver, "enter") == ReplaceRequest(0xA3, (0xA3,), server=ServerChoice())
        await driver.press("enter", "escape")
        await driver.wait_for_screen("DashboardScreen")


async def test_second_marked_member_gets_its_own_form():
    async with open_form() as driver:
        question = ServerRequired("A server for the second.", replace(OPTIONS, node="masternode2"))
        question.is_for_further_node, driver.procedures.refusal = True, question
        await driver.press("enter")
        await driver.wait_for_text("A server for the second.")
        driver.procedures.refusal = None
        request = await submit(driver, "down", "down", "down", "enter")
        assert request.server == ServerChoice()
        assert request.further_servers == {"masternode2": ServerChoice(spare="spare-0")}


async def test_spare_host_is_the_default_if_the_same_server_is_broken():
    warning = "master-2 reports “power management error”. It cannot be installed until that is repaired."
    async with open_form(options=replace(OPTIONS, warning=warning)) as driver:
        assert warning in driver.words
        assert (await submit(driver, "enter")).server == ServerChoice(spare="spare-0")


async def test_exchange_offers_a_spare_host_but_not_the_same_server():
    async with open_form("exchange masternode2", replace(OPTIONS, same_server="")) as driver:
        assert "Same server" not in driver.text
        request = await submit(driver, "down", "down", "enter")
        assert request == ReplaceRequest(0xA2, exchange=True, server=ServerChoice(spare="spare-0"))


async def test_input_typed_in_one_burst_is_masked_and_survives_refusals_and_leaving_the_plan():
    async with open_form() as driver:
        driver.procedures.refusal = ServerRequired("worker-0 already has this boot MAC.", OPTIONS)
        send_key_burst(driver.app, NEW_SERVER_KEYS)
        await driver.wait_for_text("✗ worker-0 already has")
        assert driver.procedures.requests[-1].server == NEW_SERVER
        assert "hunter2" not in driver.text and "jkadmin" not in driver.text
        assert_frame(driver.app, "server-form-refused-80x24")
        driver.procedures.refusal = NotAllowed("The API is [/red] down.", "Try again.")
        await driver.press("enter")
        await driver.wait_for_text("✗ The API is [/red] down. Try again.")
        driver.procedures.refusal = None
        assert (await submit(driver, "enter")).server == NEW_SERVER
        assert (await submit(driver, "escape", "enter")).server == NEW_SERVER


async def test_pasted_password_is_passed_on_unchanged():
    async with open_form() as driver:
        await driver.press("down", "enter", "tab", "tab", "a", "tab")
        driver.app.post_message(events.Paste(f"{NEW_SERVER.password}\n"))
        request = await submit(driver, "enter", "enter", "enter")
        assert request.server == replace(OLD_SERVER, username="a", password=NEW_SERVER.password)


@pytest.mark.parametrize(
    ("typed", "field"),
    [
        ("ipmi://root:hunter2@bmc\r\r\r\r\r\r", "bmc_address"),
        ("\r\r\rhunter2\r\r\r", "username"),
        ("\r\r\r\rnonsense\r\r", "boot_mac"),
        ("\r\r\r\r\r \r", "root_device"),
    ],
)
async def test_invalid_field_gets_the_focus_and_nothing_is_planned(typed, field):
    async with open_form() as driver:
        send_key_burst(driver.app, f"j\r{typed}")
        await driver.wait_for_text("✗ ")
        assert driver.app.focused.id == field and len(driver.procedures.requests) == 1
        assert "hunter2" not in driver.text


async def test_unreadable_manifest_is_reported_in_the_form_and_read_again(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    async with open_form() as driver:
        await driver.press("down", "down", "enter", *"host.yaml", "enter")
        await driver.wait_for_text("✗ Cannot read host.yaml")
        (tmp_path / "host.yaml").write_text(
            "apiVersion: metal3.io/v1alpha1\nkind: BareMetalHost\nmetadata: {name: new}\n"
            "spec: {bootMACAddress: '52:54:00:00:00:04', bmc: {address: 'ipmi://bmc', credentialsName: a}}"
        )
        assert (await submit(driver, "enter")).server.manifest.host["metadata"]["name"] == "new"


async def test_long_refusal_and_every_spare_host_can_be_seen_at_80x24():
    options = replace(OPTIONS, spares={f"spare-{number}": "available" for number in range(30)})
    async with open_form(options=options) as driver:
        driver.procedures.refusal = ServerRequired(f"{'The webhook denied it. ' * 25}The end.", options)
        send_key_burst(driver.app, NEW_SERVER_KEYS)
        await driver.wait_for_text("The end.")
        assert "/dev/vdb" in driver.text
        await driver.press("escape", "G")
        assert "spare-29" in driver.text
