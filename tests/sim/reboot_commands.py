"""The commands that a user passes to a rolling run. They run on the user's machine, and outlive etcdtui."""

from contextlib import contextmanager
from functools import partial
from types import SimpleNamespace
from unittest import mock

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.procedures.maintenance import user_command

BOOT_SECONDS = 90.0
# By the command's text: the seconds until it exits, its exit code, and the seconds until the host goes down.
COMMANDS = {
    "reboot": (2.0, 255, 4.0),
    "drain": (200.0, 255, 204.0),
    "patch": (4000.0, 0, 4004.0),  # for longer than a reservation lasts
    "schedule": (1.0, 0, 300.0),
    "hang": (20000.0, 255, 4.0),
    "typo": (0.1, 127, None),
    "nothing": (0.1, 0, None),
}


class RebootCommands:
    """``on_start`` gets the host. One that is in ``stays_off`` does not boot."""

    def __init__(self, cluster, on_start=lambda host: None):
        self._cluster, self._on_start, self.by_output = cluster, on_start, {}
        self.started, self.rebooted, self.stays_off = [], [], set()
        self.rebooted_by_command, self.pending = set(), set()  # the latter are about to be
        self.power_on = lambda host: host.power_on()

    @contextmanager
    def installed(self):
        with mock.patch.object(user_command, "DetachedCommand", partial(_Command, self)):
            yield self

    def start(self, output, command, variables):
        cluster = self._cluster
        host = cluster.hosts[variables["ETCDTUI_NODE"]]
        assert variables["ETCDTUI_ADDRESS"] in (host.address, host.name)
        seconds, exit_code, down_after = COMMANDS[command]
        state = SimpleNamespace(
            host=host, ends_at=cluster.now + seconds, exit_code=exit_code, is_stopped=False
        )
        self.by_output[output] = state
        self.started.append(host.name)
        self._on_start(host)

        def reboot_later():
            cluster.scheduler.wait(down_after)
            self.pending.discard(host.name)
            if not state.is_stopped and host.is_on:
                self.rebooted_by_command.add(host.name)
                self.reboot(host)

        if down_after is not None:
            self.pending.add(host.name)
            cluster.process.start_thread("command", reboot_later)

    def reboot(self, host):
        """Return at once."""

        def boot():
            self._cluster.scheduler.wait(BOOT_SECONDS)
            if host.power is PowerState.OFF and host.name not in self.stays_off:
                self.power_on(host)

        if host.is_on:
            self.rebooted.append(host.name)
            host.power_off()
            self._cluster.process.start_thread("boot", boot)

    def is_running(self, output):
        state = self.by_output.get(output)
        return state is not None and not state.is_stopped and self._cluster.now < state.ends_at


class _Command:
    def __init__(self, commands, output):
        self._commands, self._output = commands, output

    def start(self, command, directory, variables):
        self._commands.start(self._output, command, variables)

    @property
    def is_running(self):
        return self._commands.is_running(self._output)

    @property
    def exit_code(self):
        state = self._commands.by_output.get(self._output)
        return state.exit_code if state and not (self.is_running or state.is_stopped) else None

    def read_new_output(self):
        return ""

    def remove_files(self):
        self._commands.by_output.pop(self._output, None)

    def stop(self):
        if self.is_running:
            state = self._commands.by_output[self._output]
            state.is_stopped = True
            self._commands.pending.discard(state.host.name)
