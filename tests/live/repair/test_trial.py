"""Stages 1 to 4 of the manual's first trial, with the page's own commands and the real dashboard."""

import re
import shlex
import subprocess
import sys
import time
from importlib import resources
from pathlib import Path

import pytest

from etcdtui.ui.widgets.key_debounce import DEBOUNCE_SECONDS
from tests.live.lab_client import LabClient
from tests.live.labs import Lab
from tests.support.terminal import TerminalProgram, make_environment
from tests.support.waiting import PROBE_INTERVAL, PROCEDURE_TIMEOUT, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

NODE = "masternode3"
ENTER, ESCAPE = "\r", "\x1b"


class Stage:
    """A numbered section of the page."""

    def __init__(self, number):
        page = resources.files("etcdtui.manual").joinpath("trial.md").read_text(encoding="utf-8")
        text = re.search(rf"^## {number}\. .*?(?=^## )", page, re.DOTALL | re.MULTILINE)[0]
        self.blocks = [block.splitlines() for block in re.findall(r"```sh\n(.*?)```", text, re.DOTALL)]
        self.prose = " ".join(text.split())
        self.quotes = re.findall(r'"(.*?)"', self.prose)
        self.keys = re.findall(r"(?:Press|with) `(\w)`", self.prose)

    def promises(self, *phrases):
        """Fail if the page no longer says what the test goes on to check."""
        assert [phrase for phrase in phrases if phrase not in self.prose] == []


class Workstation:
    """A user's machine with the lab as its only cluster. It knows no host key yet."""

    def __init__(self, lab, directory):
        self.client = LabClient(lab)
        self.config = directory / "etcdtui/clusters.toml"
        self.config.parent.mkdir()
        self.known_hosts = directory / "known_hosts"
        text = lab.config.read_text()
        self.config.write_text(text.replace(f"{lab.directory}/known_hosts", str(self.known_hosts)))
        self.environment = make_environment(directory) | {
            name: str(directory) for name in ("HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME")
        }
        self.environment["KUBECONFIG"] = str(directory / "none")

    def build_argv(self, line):
        match shlex.split(line.replace("NODE", NODE)):
            case ["etcdtui", "--ssh", target, *args]:  # each host of a lab has its own port and paths
                launcher = Path(__file__).parents[1] / "ssh_flag.py"
                return [sys.executable, launcher, self.config, target.removeprefix("core@"), *args]
            case ["etcdtui", *args]:
                return [sys.executable, "-m", "etcdtui", *args]
        raise AssertionError(f"not a command of etcdtui: {line}")

    def run(self, line, exit_code=0):
        result = subprocess.run(
            self.build_argv(line),
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=PROCEDURE_TIMEOUT,
            check=False,
        )
        assert exit_code in (None, result.returncode), result.stdout + result.stderr
        return result.stdout

    def open_dashboard(self, line):
        return TerminalProgram(self.build_argv(line), self.environment, columns=240, lines=50)

    def run_on_node(self, block):
        root = self.client.root(NODE)
        for line in block:
            self.client.ssh(NODE, re.sub(r"(?<= )/", f"{root}/", line))

    def wait_until_settled(self):
        line = f"etcdtui maintenance {NODE}"
        poll_until(
            lambda: f"{NODE} can go down now" in self.run(line, None),
            timeout=PROCEDURE_TIMEOUT,
            interval=PROBE_INTERVAL,
        )


def press(dashboard, keys):
    """A question drops the keys that come before a person could have read it."""
    time.sleep(2 * DEBOUNCE_SECONDS)
    dashboard.send(keys)


def expect_after(dashboard, action, *texts):
    """Press the keys or call the function, and wait for the texts."""
    start = len(dashboard.text())
    press(dashboard, action) if isinstance(action, str) else action()

    def list_missing():
        output = dashboard.text()[start:]
        return [text for text in texts if text not in output]

    poll_until(
        lambda: not list_missing(),
        lambda: (list_missing(), " ".join(dashboard.text()[start:].split())[-4000:]),
        timeout=PROCEDURE_TIMEOUT,
        interval=PROBE_INTERVAL,
    )


def list_marked_lines(output, marks):
    return [line.strip() for line in output.splitlines() if line.strip().startswith(tuple(marks))]


def read_only(user, stage):
    (start,), (doctor, status, logs), (over_ssh,) = stage.blocks
    stage.promises("type `trust`, and press Enter twice", "three healthy members")
    stage.promises("`doctor` to fail", "the same verdict")
    with user.open_dashboard(start) as dashboard:
        dashboard.expect_text("unknown SSH host key", "type trust")
        press(dashboard, f"trust{ENTER}{ENTER}")
        poll_until(lambda: user.known_hosts.exists() and user.known_hosts.read_text().count("\n") == 3)
        dashboard.expect_text("3/3 healthy", "Latency")
        dashboard.send(*stage.keys)
        assert dashboard.wait_for_exit(WAIT_TIMEOUT) and dashboard.process.returncode == 0

    (failure,) = list_marked_lines(user.run(doctor, exit_code=1), "✗▲")
    assert "No backup found" in failure
    for output in (user.run(status), user.run(over_ssh)):
        assert "WARNING, 3/3 healthy" in output
        assert list_marked_lines(output, "✗▲") == ["▲ No backup found."]
    assert not list_marked_lines(user.run(logs), "✗▲")


def take_backup(user, stage):
    ((backup, maintenance),) = stage.blocks
    stage.promises("be verified, have a copy on this machine", "naming the nodes that can go down")
    output = user.run(backup)
    assert "The backup is verified on this machine" in output
    assert NODE in output.rpartition("can go down now:")[2]
    assert f"{NODE} can go down now" in user.run(maintenance)


def press_until_planned(dashboard, keys):
    """Press the keys at once, and again whenever a refusal says so."""

    def is_planned():
        start = len(dashboard.text())
        press(dashboard, keys)
        answer = poll_until(
            lambda: re.search("nothing has run|Try again", dashboard.text()[start:]),
            lambda: dashboard.text()[-4000:],
            interval=PROBE_INTERVAL,
        )
        return answer[0] == "nothing has run"

    poll_until(is_planned, timeout=PROCEDURE_TIMEOUT, interval=PROBE_INTERVAL)


def repair_member(user, dashboard, stage):
    (fault,) = stage.blocks
    stage.promises("its manifest is missing", "and Enter to put the manifest back", "Press Escape")
    expect_after(dashboard, lambda: user.run_on_node(fault), "2/3 healthy", "manifest is missing", "F Repair")
    expect_after(dashboard, *stage.keys, "nothing has run")
    expect_after(dashboard, ENTER, "✓ done", f"{NODE} is healthy")
    expect_after(dashboard, ESCAPE, "3/3 healthy")


def replace_member(user, dashboard, stage):
    fault, clean_up = stage.blocks
    diagnosis, plan_mark = stage.quotes
    stage.promises("move it back", "type the member's name", "end with three healthy members")
    user.wait_until_settled()
    old_id = user.client.member_id(NODE)
    expect_after(dashboard, lambda: user.run_on_node(fault), diagnosis, "etcd-trial", "move it back")
    stage.promises("refused until the etcd operator has noticed")
    expect_after(
        dashboard,
        lambda: press_until_planned(dashboard, *stage.keys),
        *(plan_mark, "Replace anyway", "about 20 min"),
    )
    expect_after(dashboard, ENTER, f"Type {NODE} and press Enter")
    expect_after(dashboard, f"{NODE}{ENTER}", "✓ done")
    assert user.client.member_id(NODE) != old_id
    user.run_on_node(clean_up)
    assert "3/3 healthy" in user.run("etcdtui status")


def test_stages_1_to_4_go_as_the_page_promises(tmp_path):
    with Lab(keys=300, pace=0.2) as lab:
        user = Workstation(lab, tmp_path)
        user.client.root(NODE).joinpath("root").mkdir(exist_ok=True)
        read_only(user, Stage(1))
        take_backup(user, Stage(2))
        Stage(3).promises("Run `etcdtui` without `--read-only`")
        with user.open_dashboard("etcdtui") as dashboard:
            dashboard.expect_text("3/3 healthy")
            repair_member(user, dashboard, Stage(3))
            replace_member(user, dashboard, Stage(4))
