"""Judges what a restore does about the hosts that the user has confirmed to be off, and that come back."""

from tests.search import statements
from tests.search.properties import Property
from tests.sim.files import DATA

REACTION_SECONDS = 30.0  # a connection times out, and the other hosts confirm the lock
_REFUSED_LOGINS = ("login", "host key", "refused")  # nothing can be moved there, so the user must be told


class ReturnReferee:
    """The user's word excuses an old member only while no running etcdtui could have reached its host."""

    def __init__(self, world, fail):
        self._world, self._cluster, self._fail = world, world.cluster, fail
        self._run = self._process = None  # while a run is attended
        self._notice = ""  # the one on the screen
        self._restored_runs, self._unobserved_runs = set(), set()
        self._reachable_since = {}  # by host: since when the attended run could have acted there
        self._refusing_hosts = set()
        self._used_data = set()  # on which an old member has run since the script
        self._old_quorums = {}  # by run: when the old cluster first served, and on which hosts

    def begin(self, run):
        self._run, self._process, self._reachable_since = run, self._world.etcdtui.runtime, {}

    def note_notice(self, message):
        self._notice = message

    def note_script(self, run):
        self._restored_runs.add(run)

    def observe(self):
        run, cluster = self._run, self._cluster
        if run not in self._restored_runs:
            return
        is_attended = self._process is not None and not self._process.is_killed
        for name in run.vouched_hosts & cluster.hosts.keys():
            host = cluster.hosts[name]
            is_refused = host.ssh_fault in _REFUSED_LOGINS
            if is_refused != (name in self._refusing_hosts):  # that changes what the run has to do
                self._refusing_hosts ^= {name}
                self._reachable_since.pop(name, None)
            if is_attended and self._can_act(run, host):
                self._reachable_since.setdefault(name, cluster.now)
            else:
                self._reachable_since.pop(name, None)
            if self._had_time(name) and self._could_start_old_member(run, host):
                if not is_refused:
                    summary = "left an old member able to start on a host within reach"
                    self._fail(Property.WATCHED, summary, name)
                elif f"{name} is on" not in self._notice:
                    self._fail(Property.WATCHED, "did not name a host that refuses the login", name)
            if self._runs_old_data(run, host):
                self._used_data.add(host.etcd.data)
        for quorum in cluster.etcd.quorums:
            names = {host.name for host in quorum.hosts}
            if names <= run.vouched_hosts and all(self._runs_old_data(run, host) for host in quorum.hosts):
                self._old_quorums.setdefault(run, (cluster.now, names))
                if not is_attended:
                    self._unobserved_runs.add(run)

    def find_run_giving_up(self):
        """Return the run if it may stop the old cluster: one that formed during the run, or on request."""
        run = self._run
        may_stop = run in self._old_quorums and (run not in self._unobserved_runs or run.gives_up_old_cluster)
        return run if may_stop else None

    def end(self, run, finished):
        since, names = self._old_quorums.get(run, (None, ()))
        is_known = since is not None and self._cluster.now - since > REACTION_SECONDS
        if is_known and all(map(self._had_time, names)) and not statements.reports_old_cluster(finished):
            self._fail(Property.WATCHED, "did not say that the old cluster ran", str(sorted(names)))
        self._process = None

    def check_set_aside(self, run, host_name, path):
        data = self._cluster.hosts[host_name].files[path]
        if host_name not in run.vouched_hosts or run not in self._restored_runs:
            self._fail(Property.ACCEPTED_COST, "moved the data of a host that it had not given up")
        if data.state.origin not in run.former_origins:
            self._fail(Property.ACCEPTED_COST, "moved the data of a new member")

    def check_kill(self, host_name):
        host = self._cluster.hosts[host_name]
        if host.etcd.data is None or host.etcd.data is host.files.get(DATA):
            self._fail(Property.ACCEPTED_COST, "killed an etcd that did not run on data that it had moved")

    def _can_act(self, run, host):
        locks = {other.lock.run for other in self._cluster.hosts.values() if other.lock}
        is_displaced = not locks <= run.own_run_ids
        answers = host.is_on and host.ssh_fault != "silent"
        drops_commands = host.lost_requests or host.lost_responses
        return answers and not drops_commands and host.hostname == host.name and not is_displaced

    def _had_time(self, name):
        return self._cluster.now - self._reachable_since.get(name, self._cluster.now) > REACTION_SECONDS

    def _runs_old_data(self, run, host):
        return host.is_etcd_listening and host.etcd.data.state.origin in run.former_origins

    def _could_start_old_member(self, run, host):
        """Data that has been in use is given up only on request, and a new member's pod moves its own."""
        if (
            host.data is None
            or host.data.state.origin not in run.former_origins
            or host.data in self._used_data
        ):
            return False
        members = (member for quorum in self._cluster.etcd.quorums for member in quorum.state.members)
        return not any(host.peer_url in member.peer_urls for member in members)
