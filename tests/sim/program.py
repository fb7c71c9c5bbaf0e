"""One process of etcdtui on a simulated cluster, with the real planners, engine and journal."""

from etcdtui.config.clusters import ClusterConfig
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from etcdtui.stores.backup_locations import BackupLocations
from tests.sim.monitor import Monitor
from tests.sim.user import User

# Only polls are slower than in the program, because they take most of a simulation's time.
INTERVALS = Intervals(progress_interval=15.0, job_poll_interval=2.0, goal_poll_interval=15.0)
MAX_RUN_SECONDS = 4 * 3600.0
STARTUP_SECONDS = 10.0


class Etcdtui:
    """``directory`` holds its journal and local backups. Procedures get ``monitor`` as their cluster.

    ``api`` says whether the user has a login, and ``host_api=False`` keeps the hosts' oc from standing in.
    """

    def __init__(
        self, cluster, directory, *, ssh=True, api=True, read_only=False, intervals=INTERVALS, **locations
    ):
        self.cluster, self.directory = cluster, directory
        self._options = {"ssh": ssh, "api": api, "read_only": read_only, "intervals": intervals, **locations}
        self.start()

    def start(self):
        """Start the program, or start it again after ``kill``."""
        options = dict(self._options)
        ssh, api, read_only, intervals = map(options.pop, ("ssh", "api", "read_only", "intervals"))
        watching = {name: options.pop(name) for name in ("link_interval", "first_hosts") if name in options}
        host_api = options.pop("host_api", True)
        config = ClusterConfig(
            "prod", kubeconfig="kubeconfig" if api else None, read_only=read_only, host_api=host_api
        )
        locations = BackupLocations("prod", self.directory / "backups", **options)
        self.runtime = self.cluster.scheduler.start_process()
        self.monitor = Monitor(self.cluster, self.runtime, config, locations, uses_ssh=ssh, **watching)
        self.operations = Operations(self.monitor, self.directory, intervals)
        self.monitor.refresh_backup_listings(STARTUP_SECONDS)

    def kill(self):
        self.runtime.kill()

    def wait(self, seconds):
        """Watch the cluster, so that the view knows for how long something has been failing."""
        self.monitor.refresh_view(STARTUP_SECONDS)
        self.cluster.advance(seconds)
        return self.monitor.refresh_view(STARTUP_SECONDS)

    @property
    def journal(self):
        return self.operations._journal

    def plan(self, request):
        return self.operations.plan(request, self.monitor.refresh_backup_listings(STARTUP_SECONDS))

    def plan_restore(self, **choices):
        return self.plan(RestoreRequest(self.operations.survey_for_restore(), **choices))

    def plan_quorum_restore(self, **choices):
        return self.plan(QuorumRequest(self.operations.survey_for_restore(), **choices))

    def run(self, procedure, user=None):
        """Run a plan to its end, and return its ``Finished`` event, or None if the program was killed."""
        user = self.user = user or User()
        user.program = self
        user.run = self.operations.run(procedure, user)
        user.run.wait(MAX_RUN_SECONDS)
        assert not user.run.is_running, f"the run hangs after {user.states[-3:]}, {user.awaited[-1:]}"
        if self.runtime.is_killed:
            self.cluster.advance(0.1)  # until its files are closed
            return None
        finished = next(event for event in reversed(user.events) if isinstance(event, Finished))
        assert user.has_reacted, f"the run ended before an expected event: {finished.message}"
        return finished

    def complete(self, procedure, user=None):
        """Run a plan that must succeed."""
        finished = self.run(procedure, user)
        assert finished.ending is Ending.DONE, finished.message
        return finished

    def resume(self, procedure, user=None):
        """Resume the run of a plan from the journal, in a new process if this one was killed."""
        if self.runtime.is_killed:
            self.start()
        return self.run(self.operations.resume(self.operations.get_interruption(procedure.id)), user)

    def take_backup(self):
        self.complete(self.plan(BackupRequest()))

    def kill_at_journal_line(self, number, *, torn=False):
        """Die right after writing this line of the next run's record, or in the middle of it if ``torn``."""
        open_record, program = self.journal._open_record, self.runtime

        def open_and_count_lines(*args, **options):
            record = open_record(*args, **options)
            append = record._append

            def append_or_die(data):
                nonlocal number
                number -= 1
                append(data[: len(data) // 2] if torn and not number else data)
                if not number:
                    program.kill()

            record._append = append_or_die
            return record

        self.journal._open_record = open_and_count_lines
