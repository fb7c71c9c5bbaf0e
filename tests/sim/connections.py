"""SSH and the API's exec, with their faults. etcdtui's real ``HostTransport`` chooses between the two."""

from etcdtui import errors
from etcdtui.openshift import etcd_pod
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.runner import CommandResult
from etcdtui.remote.ssh import pool
from tests.sim.api import ApiReader
from tests.sim.shell import Shell

CONNECT_TIMEOUT = 5.0
ROUND_TRIP_SECONDS = (0.02, 0.08)
DEBUG_POD_START_SECONDS = 4.0
SSH_ERRORS = {
    "silent": lambda name: errors.TimedOut(f"{name} does not answer on port 22."),
    "refused": lambda name: errors.ConnectionRefused(f"{name} refuses connections on port 22."),
    "login": lambda name: errors.AuthFailed(f"{name} refuses the key."),
    "unknown key": lambda name: make_unknown_key_error(name, f"SHA256:{name}"),
    "host key": lambda name: errors.HostKeyChanged(f"The host key of {name} has changed."),
}


def make_unknown_key_error(name, fingerprint):
    error = errors.HostKeyUnknown(name, 22, "ssh-ed25519", fingerprint, name)
    error.is_first_key = True
    return error


class Connection:
    """A ``Runner`` for whichever host has this name."""

    def __init__(self, cluster, name):
        self._cluster, self.host = cluster, name

    def find_error(self, argv):
        """Return the error that a command gets now, or None."""
        raise NotImplementedError

    def _run_in(self, shell, argv):
        raise NotImplementedError

    def require_host(self, argv, timeout):
        """Return the host, or raise what etcdtui gets in its place. Silence takes time."""
        error = self.find_error(argv)
        if error is not None:
            is_silent = isinstance(error, errors.TimedOut | errors.KubeletUnreachable)
            self._cluster.scheduler.wait(
                min(timeout, CONNECT_TIMEOUT) if is_silent else ROUND_TRIP_SECONDS[0]
            )
            raise error
        return self._cluster.hosts[self.host]

    def run(self, argv, *, timeout, stdin=b""):
        cluster, argv = self._cluster, tuple(argv)
        cluster.scheduler.wait(cluster.scheduler.random.uniform(*ROUND_TRIP_SECONDS))
        cluster.etcd.settle()
        host = self.require_host(argv, timeout)
        if host.lost_requests:
            host.lost_requests -= 1
            raise errors.ConnectionDropped(f"The connection to {self.host} was reset.")
        shell, finished, statuses = Shell(cluster, host, stdin), host.process.make_flag(), []

        def execute():
            statuses.append(self._run_in(shell, argv))
            finished.set()

        shell.start(execute)
        if not finished.wait(timeout):
            raise errors.TimedOut(f"The command on {self.host} did not finish within {timeout:g} s.")
        if host.lost_responses:
            host.lost_responses -= 1
            raise errors.ConnectionDropped(f"The connection to {self.host} was reset.")
        return CommandResult(argv, statuses[0], shell.stdout, shell.stderr)

    def stream(self, argv, *, timeout, bulk=False):
        self.require_host(argv, timeout)
        if "etcdtui-measure-link" in argv:
            return LinkProbeStream(self, argv, self._cluster)
        return EchoStream(self, argv) if argv[-1] == "cat" else CommandStream(self, argv)

    def reconnect(self):
        pass

    def close(self):
        pass


class SshConnection(Connection):
    """In sshd's order: it presents its key, checks the user's, and then asks PAM."""

    _pinned_key, _retry_at = "", 0.0

    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self._pinned = {}

    def pin_host_key(self, fingerprint):
        connection = self._pinned.setdefault(fingerprint, PinnedSshConnection(self._cluster, self.host))
        connection._pinned_key = fingerprint
        return connection

    def find_error(self, argv):
        host, now = self._cluster.hosts[self.host], self._cluster.now
        fault = host.ssh_fault if host.is_on else "silent"
        if fault == "unknown key":
            fingerprint = host.key_fingerprint or f"SHA256:{self.host}"
            if not self._pinned_key:
                return make_unknown_key_error(self.host, fingerprint)
            fault = "" if fingerprint == self._pinned_key else "host key"
        if fault:
            return SSH_ERRORS[fault](self.host)
        is_booting = host.nologin_seconds and now < host.booted_at + host.nologin_seconds
        if not (is_booting or now < self._retry_at):
            return None
        error = errors.HostNotReady(f"{self.host} accepts the key, but does not let core log in yet.")
        if now >= self._retry_at:
            self._retry_at = now + pool.choose_retry_delay(error, 0)
        return error

    def _run_in(self, shell, argv):
        return shell.run_as_user(argv)


class PinnedSshConnection(SshConnection):
    """Nobody has compared its key, so it may carry commands, but no data."""

    def run(self, argv, *, timeout, stdin=b""):
        assert not stdin, f"{argv} sent data to a host whose key is not trusted"
        return super().run(argv, timeout=timeout)


class ApiConnection(Connection):
    """Runs commands in etcd's pod, or in a debug pod once that is allowed."""

    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        self.may_use_debug_pod = False
        self.check_login = lambda api: None

    def allow_debug_pod(self):
        self.may_use_debug_pod = True

    def remove_debug_pod(self):
        self.may_use_debug_pod = False
        self._cluster.scheduler.wait(ROUND_TRIP_SECONDS[0])
        if error := self._cluster.api.find_error():
            raise error
        self._cluster.hosts[self.host].debug_pods.discard(self)

    def find_error(self, argv):
        api, host = self._cluster.api, self._cluster.hosts[self.host]
        is_for_etcd_pod = etcd_pod.has_exec_prefix(argv)
        if not is_for_etcd_pod and not self.may_use_debug_pod:
            return errors.Unreachable(f"{self.host} is reachable only through the API.")
        if error := api.find_error() or api.errors.get(
            ("create", "pods/exec" if is_for_etcd_pod else "pods")
        ):
            return error
        if not host.can_start_pods or host.is_partitioned:
            return errors.KubeletUnreachable(f"The API cannot reach the kubelet of {self.host}.")
        if is_for_etcd_pod and not self._cluster.find_etcdctl_container(host):
            return errors.PodMissing(f"There is no etcd pod on {self.host}.")
        return None

    def require_host(self, argv, timeout):
        host = super().require_host(argv, timeout)
        self.check_login(ApiReader(self._cluster))
        if not etcd_pod.has_exec_prefix(argv) and self not in host.debug_pods:
            host.debug_pods.add(self)
            self._cluster.scheduler.wait(DEBUG_POD_START_SECONDS)
            return super().require_host(argv, timeout)
        return host

    def _run_in(self, shell, argv):
        prefix, command = split_sudo_prefix(argv)
        if etcd_pod.has_exec_prefix(prefix) and command != ("true",) and "etcdctl" not in command:
            return shell.reject(argv)  # the pod sees little of its host
        return shell.run(command)


class EchoStream:
    """The ``cat`` with which etcdtui checks that a host responds."""

    def __init__(self, connection, argv):
        self._connection, self._argv, self._line = connection, argv, b""

    def send(self, data, timeout):
        self._line = data

    def receive(self, timeout):
        self._connection.require_host(self._argv, timeout)
        return self._line

    def close(self):
        pass


class LinkProbeStream(EchoStream):
    """``transfer/probe`` on a host with gzip, whose files compress four times."""

    def __init__(self, connection, argv, cluster):
        super().__init__(connection, argv)
        self._cluster = cluster

    def receive(self, timeout):
        request = super().receive(timeout)
        if not request:
            return b"gzip 4 1\n" if self._argv[-1] else b"gzip 0 0\n"
        up, down = map(int, request[: request.index(b"\n")].split())
        down_speed, up_speed = self._cluster.link_speeds
        self._cluster.scheduler.wait(ROUND_TRIP_SECONDS[0] + up / up_speed + down / down_speed)
        return bytes(down)


class CommandStream:
    """A command that reads all its input before it prints anything."""

    def __init__(self, connection, argv):
        self._connection, self._argv = connection, argv
        self._stdin, self._result = b"", None

    def send(self, data, timeout):
        self._stdin += data

    def receive(self, timeout):
        if self._result is not None:
            return b""
        self._result = self._connection.run(
            self._argv, timeout=max(timeout, CONNECT_TIMEOUT), stdin=self._stdin
        )
        return self._result.stdout

    def stderr(self):
        return self._result.stderr if self._result else b""

    def status(self):
        return self._result.status if self._result else None

    def close(self):
        pass
