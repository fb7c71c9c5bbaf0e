"""Scripts that reboot a node whenever they get a yes: the user's own, and those of colleagues."""

import shutil
from contextlib import suppress
from functools import partial

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.reservation import RESERVATION_SECONDS
from etcdtui.procedures.maintenance.prepare import PrepareRequest, plan_when_possible
from etcdtui.procedures.states import Ending
from tests.search import by_hand, truth
from tests.search.properties import Property, Violation
from tests.search.referee import WINDOW_SECONDS
from tests.search.runs import Run
from tests.sim.console import YesFlag
from tests.sim.program import Etcdtui
from tests.sim.reboot_commands import RebootCommands

WAIT_SECONDS = 400.0
_START_DELAYS = (0.0, 0.0, 0.0, 0.5, 3.0, 20.0, 100.0)
_PATCH_SECONDS = (0.0, 5.0, 60.0, 200.0)  # from a yes to its reboot


class PatchNight:
    def __init__(self, world):
        self._world, self._cluster = world, world.cluster
        self._yeses = {}  # by host: when it was given, and the host's boot time then
        self._busy_colleagues = 0
        self.commands = RebootCommands(world.cluster, self._judge_command)
        self.commands.power_on = partial(by_hand.power_on, world)

    def accept_yes(self, name):
        """Judge the yes of --prepare, and reboot the node after a while."""
        host = self._cluster.hosts[name]
        self._require_only_yes(host)
        world = self._world
        if truth.is_restart_ahead(self._cluster) and world.surprised_at < self._cluster.now - WINDOW_SECONDS:
            world.fail(Violation(Property.ACCEPTED_COST, "gave a yes although a restart was ahead"))
        self._yeses[host] = self._cluster.now, host.booted_at
        self._world.call_later(self._world.random.choice(_PATCH_SECONDS), partial(self._reboot, host))

    def _judge_command(self, host):
        world = self._world
        world.log(f"command for {host.name}")
        world.referee.check_instruction(world.referee.run, host.name)
        self._require_only_yes(host)
        if self.commands.started.count(host.name) > 1 and host.name in self.commands.rebooted_by_command:
            world.fail(Violation(Property.JOURNALED_ONCE, "ran the command again for a rebooted node"))

    def _require_only_yes(self, host):
        now = self._cluster.now
        holders = [
            other.name
            for other, (given_at, booted_at) in self._yeses.items()
            if other.booted_at == booted_at and now - given_at < RESERVATION_SECONDS
        ]
        if holders := holders + sorted(self.commands.pending):
            self._world.fail(
                Violation(Property.ONE_YES, "gave a yes beside another", f"{host.name} {holders}")
            )

    def _reboot(self, host):
        """A yes ends with any reboot, also with one that a fault has caused."""
        world, (given_at, booted_at) = self._world, self._yeses[host]
        if booted_at != host.booted_at:
            return
        world.log(f"reboot of {host.name}")
        had_quorum = self._cluster.state is not None
        # etcdtui has exited, so as after a backup's yes, it does not answer for what happens from then on.
        with world.referee.outages.watch_injection((host,)):
            self.commands.reboot(host)
        is_surprised = world.surprised_at >= given_at - WINDOW_SECONDS
        if had_quorum and self._cluster.state is None and not is_surprised:
            world.fail(Violation(Property.ACCEPTED_COST, "gave a yes whose reboot lost quorum"))
        world.referee.observe()

    def start_colleagues(self):
        world = self._world
        for number in range(world.random.choice((1, 2, 2))):
            self._busy_colleagues += 1
            world.call_later(world.random.choice(_START_DELAYS), partial(self._run_playbook, number))

    def wait_for_colleagues(self):
        def is_over():
            is_due = any(host.is_on and host.booted_at == at for host, (_, at) in self._yeses.items())
            return not (self._busy_colleagues or is_due)

        while not is_over():
            self._cluster.advance(30)

    def _run_playbook(self, number):
        world, cluster = self._world, self._cluster
        directory = world.directory / f"playbook-{number}"
        if world.random.random() < 0.6 and (world.directory / "backups").is_dir():
            shutil.copytree(world.directory / "backups", directory / "backups")
        program = Etcdtui(cluster, directory, link_interval=120, intervals=world.intervals)
        member = world.random.choice((cluster.state or cluster.last_agreed_state).voters)
        with suppress(EtcdTuiError):
            procedure = plan_when_possible(
                program.plan, program.monitor, member.id, WAIT_SECONDS, lambda *_: None
            )
            world.referee.note_colleague(program.runtime, procedure)
            script = YesFlag(procedure)
            script.program, script.run = program, program.operations.run(procedure, script)
            script.run.wait(3600)
            world.log(f"a colleague's {procedure.title}: {script.events[-1].message}")
            if script.events[-1].ending is Ending.DONE:
                run = Run(world, PrepareRequest(member.id), procedure)
                world.referee.check_colleagues_yes(run, member.name)
                self.accept_yes(member.name)
        program.kill()
        self._busy_colleagues -= 1
