"""Every command names why a host or a store cannot be reached, and what cures it."""

from contextlib import nullcontext
from functools import partial
from unittest.mock import Mock

import pytest

from etcdtui import errors
from etcdtui.cli import main, options, procedure, replace, restore, session
from etcdtui.cli.backup import backups, fetch
from etcdtui.cli.maintenance import command as maintenance
from etcdtui.cli.maintenance import question, runs
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.connections import SSH_ERRORS
from tests.sim.program import Etcdtui
from tests.support.tiers import parametrize_by_tier

COMMANDS = (
    "backup --yes",
    "backups",
    "fetch 2026-01-01_000000",
    "defrag --yes",
    "fix masternode1 --yes",
    "replace masternode1 --dry-run",
    "restore --dry-run",
    "restore --dry-run --quorum",
    "maintenance masternode1",
    "maintenance masternode1 --prepare --wait 0 --yes",
    "maintenance --all --exec true --yes",
)
STOCK_ADVICE = ("Wait until", "Check the connection", "Try again when")
COMMAND_MODULES = (session, options, backups, fetch, maintenance, question, runs, procedure, replace, restore)


@pytest.fixture
def run_command(monkeypatch, capsys):
    def run(etcdtui, command):
        opened = nullcontext((etcdtui.monitor, etcdtui.operations))
        # Some commands import these names only when they run.
        for module in COMMAND_MODULES:
            monkeypatch.setattr(module, "load_cluster_config", lambda _: Mock(stores=()), raising=False)
            monkeypatch.setattr(module, "open_cluster", lambda _: opened, raising=False)
        main.main(command.split())
        return " ".join("".join(capsys.readouterr()).split())

    return run


@parametrize_by_tier(
    ("fault", "cause", "cure", "is_cold"),
    [
        ("login", "refuses the key", "Unlock the key", True),
        ("login", "refuses the key", "Unlock the key", False),
        ("silent", "does not answer on port 22", "network and VPN", True),
    ],
    quick=[0],
)
def test_unreachable_hosts_get_their_cause_and_cure(
    simulate, run_command, monkeypatch, fault, cause, cure, is_cold
):
    monkeypatch.setitem(
        SSH_ERRORS, "login", lambda name: errors.AuthFailed(f"{name} refuses the key.", "Unlock the key.")
    )
    cluster, etcdtui = simulate(api=False)
    for host in cluster.hosts.values():
        host.ssh_fault = fault
    if is_cold:
        etcdtui.start()
    etcdtui.wait(60)
    for command in COMMANDS:
        output = run_command(etcdtui, command)
        assert cause in output and cure in output, f"{command}: {output}"
        assert not any(advice in output for advice in STOCK_ADVICE), f"{command}: {output}"


def test_unavailable_store_gets_its_cause_and_cure(simulate, run_command):
    cluster, first = simulate()
    store = ConfiguredStore("nas", partial(DirectoryStore, "nas", first.directory / "missing"))
    etcdtui = Etcdtui(cluster, first.directory / "job", stores=(store,))
    etcdtui.wait(60)
    for command in ("backups", "fetch 2026-01-01_000000", "restore --dry-run"):
        output = run_command(etcdtui, command)
        assert "there is no directory" in output and "Mount the share" in output, f"{command}: {output}"
