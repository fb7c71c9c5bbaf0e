"""Heavy libraries are loaded late, and an early Ctrl-C prints nothing."""

import pickle
import signal
import subprocess
import sys

import pytest

from tests.support.ui.fakes import make_healthy_view
from tests.support.waiting import WAIT_TIMEOUT

# The signal arrives while the command line module is being imported.
_PROGRAM = """
import os, signal, sys
signal.signal(signal.SIGINT, {before})
class Meanwhile:
    def find_spec(self, name, *rest):
        if name == "etcdtui.cli.main":
            os.kill(os.getpid(), signal.SIGINT)
sys.meta_path.insert(0, Meanwhile())
sys.argv = ["etcdtui", "--version"]
from etcdtui.__main__ import start
start()
"""

_LIST_EARLY_MODULES = """
import sys
from etcdtui.__main__ import start
from etcdtui.cli import dashboard
sys.stdin.isatty = sys.stdout.isatty = lambda: True
dashboard._run_with_context_switching = lambda *_: sys.exit(print(*sys.modules))
start()
"""
LATE_MODULES = (
    *("textual", "asyncio", "paramiko", "kubernetes"),
    *("etcdtui.monitoring", "etcdtui.procedures", "etcdtui.remote", "etcdtui.model.assessment"),
)

# The watchers start, but connect to nothing. The view on standard input stands for the members' responses.
_LIST_VERDICT_MODULES = """
import os, pickle, sys, threading
from etcdtui.__main__ import start
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.watchers import endpoint_watcher
from etcdtui.remote.ssh.ssh_runner import SshRunner
from etcdtui.ui.app import EtcdTui
view, run, update_state = pickle.load(sys.stdin.buffer), EtcdTui.run, EtcdTui.update_state
def show_verdict(app):
    for thread in threading.enumerate():
        if thread.name == "begin":
            thread.join()
    update_state(app)
    assert app.state.findings
    os.write(1, " ".join(sys.modules).encode())
    os._exit(0)
sys.stdin.isatty = sys.stdout.isatty = lambda: True
SshRunner._connect = lambda *_: threading.Event().wait()
Cluster.view = lambda cluster: view
EtcdTui.run = lambda app, mouse: run(app, headless=True)
EtcdTui.update_state = show_verdict
start()
"""
MODULES_AFTER_THE_VERDICT = (
    *("kubernetes", "msgspec", "etcdtui.redaction", "etcdtui.etcd.logs", "etcdtui.etcd.snapshot"),
    *("etcdtui.procedures.engine", "etcdtui.procedures.journal", "etcdtui.procedures.reports.incident"),
    *("etcdtui.ui.page", "etcdtui.ui.procedure.screen", "etcdtui.ui.dialogs.question"),
)


@pytest.mark.parametrize(
    ("handler", "code", "expected"),
    [("signal.default_int_handler", -signal.SIGINT, ""), ("signal.SIG_IGN", 0, "etcdtui ")],
    ids=["default", "ignored, as under nohup"],
)
def test_ctrl_c_during_startup_prints_no_traceback(handler, code, expected):
    argv = [sys.executable, "-c", _PROGRAM.format(before=handler)]
    completed = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False)
    assert (completed.returncode, completed.stderr) == (code, "")
    assert completed.stdout.startswith(expected) and bool(completed.stdout) is bool(expected)


@pytest.mark.parametrize("ending", ["return 3", "raise SystemExit(3)"])
def test_command_exits_while_a_thread_holds_the_import_lock_and_runs_the_exit_handlers(ending):
    program = f"""
import _imp, atexit, importlib, threading, time
from etcdtui.__main__ import start
from etcdtui.cli import main
def run():
    atexit.register(print, "cleaned up")
    main.lock = importlib._bootstrap._get_module_lock("half imported")  # freeing it takes the import lock
    is_held = threading.Event()
    hold = lambda: (_imp.acquire_lock(), is_held.set(), time.sleep(999))
    threading.Thread(target=hold, daemon=True).start()
    is_held.wait()
    {ending}
main.main = run
raise SystemExit(start())
"""
    argv = [sys.executable, "-c", program]
    completed = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=False)
    assert (completed.returncode, completed.stdout) == (3, "cleaned up\n")


def test_configuration_is_checked_before_heavy_libraries_are_imported(tmp_path):
    config = tmp_path / "clusters.toml"
    config.write_text('[clusters.prod]\nhosts = [{ address = "local" }]\n')
    argv = [sys.executable, "-c", _LIST_EARLY_MODULES, "--config", str(config)]
    modules = subprocess.check_output(argv, text=True, timeout=WAIT_TIMEOUT).split()
    assert "etcdtui.config.clusters" in modules
    assert not set(LATE_MODULES) & set(modules)


@pytest.mark.tier("ci")
def test_first_verdict_is_shown_before_procedures_and_other_screens_are_imported(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    config = tmp_path / "clusters.toml"
    config.write_text(
        '[clusters.prod]\nhosts = [{ address = "node.invalid" }]\n'
        f'ssh = {{ config = "none" }}\nbackups = {{ directory = "{tmp_path / "backups"}" }}\n'
    )
    argv = [sys.executable, "-c", _LIST_VERDICT_MODULES, "--config", str(config)]
    view = pickle.dumps(make_healthy_view())
    modules = subprocess.check_output(argv, input=view, timeout=WAIT_TIMEOUT).decode().split()
    assert not set(MODULES_AFTER_THE_VERDICT) & set(modules)
    assert "etcdtui.model.findings.all_rules" in modules
