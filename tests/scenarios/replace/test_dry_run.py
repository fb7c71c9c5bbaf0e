"""etcdtui replace --dry-run on the simulated cluster."""

import json
from contextlib import nullcontext

import pytest

from etcdtui.cli import main, replace
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.manual.pages import list_pages
from tests.sim.cluster import NODE_3
from tests.support.procedures import bare_metal

pytestmark = pytest.mark.tier("ci")


@pytest.fixture
def dry_run(monkeypatch, capsys):
    def run(etcdtui, *arguments):
        etcdtui.wait(1)
        monkeypatch.setattr(replace, "load_cluster_config", lambda options: etcdtui.monitor.config)
        monkeypatch.setattr(
            replace, "open_cluster", lambda config: nullcontext((etcdtui.monitor, etcdtui.operations))
        )
        code = main.main(["replace", "--dry-run", *arguments])
        return code, "".join(capsys.readouterr())

    return run


@pytest.mark.tier("quick")
def test_plan_of_a_half_done_replacement_shows_what_is_done_and_changes_nothing(simulate, dry_run):
    cluster, etcdtui = bare_metal.start(simulate)
    bare_metal.remove_member(cluster)
    cluster.set_quorum_guard(off=False)  # otherwise a rollout is due, and the plan has an outage to accept
    resources = (BARE_METAL_HOSTS, HOST_SECRETS, MACHINES)
    before = [bare_metal.list_names(cluster, resource) for resource in resources]
    code, text = dry_run(etcdtui, NODE_3)
    assert code == 0 and "Found     no member" in text and "$ oc" not in text and f":replace {NODE_3}" in text
    assert "$ oc delete" in dry_run(etcdtui, NODE_3, "--steps")[1]
    plan = json.loads(dry_run(etcdtui, NODE_3, "--json")[1])["plan"]
    assert (plan["node"], plan["member_id"]) == (NODE_3, None) and plan["done"]
    assert "Time " not in text and plan["steps"][0]["seconds"] is None
    manual = next(page.text for page in list_pages() if page.topic == "json").partition(
        "## Replacement plan"
    )[2]
    for step in plan["steps"]:
        assert not [
            name for name in (*plan, *step, step["action"], step["gate"]) if f"`{name}`" not in manual
        ]
    assert [bare_metal.list_names(cluster, resource) for resource in resources] == before
    assert not etcdtui.operations.list_interrupted_runs(query_hosts=False) and not cluster.lock_holders


def test_healthy_member_needs_an_exchange_and_a_server_whose_password_is_not_printed(
    simulate, dry_run, tmp_path
):
    cluster, etcdtui = simulate(machines="metal")
    code, text = dry_run(etcdtui, NODE_3)
    assert code == 2 and "exchange" in text
    code, text = dry_run(etcdtui, NODE_3, "--exchange", "--json")
    report = json.loads(text)
    assert (code, report["plan"], report["code"]) == (2, None, "server-required")
    assert "--manifest" in report["hint"]
    server = cluster.metal.add_server("new", bare_metal.NODE_4)
    secret, path = (
        manifests.build_bmc_secret(server) | {"apiVersion": "v1", "kind": "Secret"},
        tmp_path / "host.yaml",
    )
    path.write_text("\n---\n".join(map(json.dumps, (secret, manifests.build_host(server)))))
    for option in ("--steps", "--json"):
        code, text = dry_run(etcdtui, NODE_3, "--exchange", "--manifest", str(path), option)
        assert code != 2 and "install new" in text
        assert server.password not in text and secret["data"]["password"] not in text


def test_plan_with_a_warning_exits_with_1(simulate, dry_run):
    cluster, etcdtui = bare_metal.start(simulate)
    bare_metal.kill_bmc(cluster)
    cluster.advance(600)
    code, text = dry_run(etcdtui, NODE_3)
    assert code == 1 and "▲" in text


def test_unknown_node_manifest_or_spare_host_gives_no_plan(simulate, dry_run, tmp_path):
    _, etcdtui = bare_metal.start(simulate)
    for arguments in ((), ("nonsense",), (NODE_3, "--manifest", str(tmp_path))):
        assert dry_run(etcdtui, *arguments)[0] == 64
    assert (
        json.loads(dry_run(etcdtui, NODE_3, "--spare", "master-0", "--json")[1])["code"] == "server-required"
    )


def test_command_without_dry_run_names_the_dashboard_command(capsys):
    assert main.main(["replace", NODE_3, "--exchange"]) == 64
    assert f":exchange {NODE_3}" in capsys.readouterr().err
