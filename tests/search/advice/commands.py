"""Types a command into the real command line or the dashboard's real actions, up to the request for a plan.

The attendant runs the plan, because the referee has to watch that.
"""

import shlex
from contextlib import ExitStack, nullcontext
from functools import cache, partial
from types import SimpleNamespace
from unittest.mock import patch

from etcdtui.cli import procedure, replace, restore, session
from etcdtui.cli.backup import backups
from etcdtui.cli.health import diagnose
from etcdtui.cli.main import build_parser
from etcdtui.errors import ConfigError, NothingToDo
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.replace.guard_reminder import find_external_reminders
from etcdtui.ui import requests
from etcdtui.ui.actions import AppActions
from etcdtui.ui.commands import parse_command_line
from etcdtui.ui.members.marks import MarkedMembers
from etcdtui.ui.screen_state import ScreenState

_COMMAND_MODULES = (procedure, replace, restore, session, backups)
_get_parser = cache(build_parser)


class _Requested(Exception):
    """Ends a command at the moment when it asks for a plan."""


def type_command(etcdtui, view, command):
    """Return the request that the command makes. Raises EtcdTuiError if it is invalid or refuses at once."""
    try:
        if command.startswith(":"):
            _Dashboard(etcdtui, view).type_command(command)
        else:
            _run_in_shell(etcdtui, command)
    except _Requested as requested:
        return requested.args[0]
    raise NothingToDo(f"{command!r} asks for no plan.")


def list_diagnosed_ids(view, command):
    options = _parse(command)
    if options.run is not diagnose._run_diagnose_command:
        raise ConfigError(f"{command!r} diagnoses nothing.")
    return [member.id for member in diagnose._select_members(view, options.node)]


def _parse(command):
    program, *arguments = shlex.split(command) or [""]
    if program != "etcdtui" or not arguments:
        raise ConfigError(f"{command!r} is not a command of etcdtui.")
    try:
        return _get_parser().parse_args(arguments)
    except SystemExit as error:
        raise ConfigError(f"The parser rejects {command!r}.") from error


def _request_plan(request):
    raise _Requested(request)


def _raise_error(error, *_, **__):
    raise error


def _run_in_shell(etcdtui, command):
    options = _parse(command)
    if options.run.__module__ not in (module.__name__ for module in _COMMAND_MODULES):
        raise ConfigError(f"{command!r} is not connected to the simulated cluster.")
    stand_ins = {
        "load_cluster_config": lambda options: etcdtui.monitor.config,
        "open_cluster": lambda config: nullcontext((etcdtui.monitor, etcdtui.operations)),
        "print_refusal": _raise_error,
        "print_cluster_name": lambda *_: None,
    }
    with ExitStack() as patches:
        patches.enter_context(patch.object(etcdtui.operations, "plan", _request_plan))
        for module in _COMMAND_MODULES:
            for name in stand_ins.keys() & vars(module).keys():
                patches.enter_context(patch.object(module, name, stand_ins[name]))
        options.run(options)


class _Dashboard:
    """Runs the app's actions without its screens. No row is selected, so a command has to name its node."""

    def __init__(self, etcdtui, view):
        self._operations = etcdtui.operations
        self.state, self.marks = ScreenState(view, assess_cluster(view).health), MarkedMembers()
        self.screen, self.show_error = None, _raise_error
        self.dashboard = SimpleNamespace(claim_selected_node=lambda: None)
        self.controller = SimpleNamespace(plan=lambda make_request, *_: _request_plan(make_request()))
        self.guard_prompts = SimpleNamespace(prompt_again=self._accept_guard_prompt)

    def __getattr__(self, name):
        return partial(getattr(AppActions, name), self)

    def type_command(self, line):
        parsed = parse_command_line(line)
        if parsed is None:
            raise ConfigError(f"The dashboard rejects {line!r}.")
        command, argument = parsed
        arguments = [argument] if command.example_argument else []
        getattr(self, f"action_{command.action}")(*arguments)

    def _accept_guard_prompt(self):
        if reminders := self._operations.list_guard_reminders() or find_external_reminders(self.state.view):
            _request_plan(requests.make_quorum_guard_request(reminders[0]))
