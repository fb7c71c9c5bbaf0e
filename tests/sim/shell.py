"""Runs a command line on a host. A command that is not known here fails the test.

etcdtui's own scripts are imitated, not run: ``host_scripts`` has their effects, and tests with a real shell
check the scripts themselves.
"""

import re
import shlex

from etcdtui.etcd import commands
from etcdtui.lab.files.crictl import DEFAULT_REQUEST_TIMEOUT
from etcdtui.model.cluster.platform import TimeSource
from etcdtui.openshift import ovn
from tests.sim import (
    api_pods,
    api_scripts,
    host_scripts,
    jobs,
    log_scripts,
    openshift_scripts,
    pod_scripts,
    record_scripts,
    returning_scripts,
)
from tests.sim.etcdctl import run_etcdctl
from tests.sim.files import LAYOUT
from tests.sim.scheduler import Killed

SCRIPTS = (
    host_scripts.SCRIPTS
    | jobs.SCRIPTS
    | pod_scripts.SCRIPTS
    | api_scripts.SCRIPTS
    | api_pods.SCRIPTS
    | log_scripts.SCRIPTS
    | record_scripts.SCRIPTS
    | returning_scripts.SCRIPTS
)
_NEED_DISK_SPACE = (
    *(host_scripts.start_usual_pod, host_scripts.print_upload_state, host_scripts.copy_into_directory),
    *(host_scripts.make_safety_copy, host_scripts.write_manifest, host_scripts.append_to_upload),
    *(host_scripts.copy_manifest, host_scripts.copy_missing_manifests, host_scripts.set_pod_label),
    *(host_scripts.set_raft_index, host_scripts.raise_snapshot, host_scripts.pack_resources),
    *(host_scripts.copy_database, host_scripts.make_snapshot),
)
_OVN_RESET = ovn.build_reset_command(LAYOUT)[-1]


class Shell:
    """One command with its input and output."""

    def __init__(self, cluster, host, stdin=b""):
        self.cluster, self.host, self.files = cluster, host, host.files
        self.stdin, self.stdout, self.stderr = stdin, b"", b""
        self.environment = {}
        self._is_terminated = False
        self._script = ""

    def start(self, function):
        """Call ``function`` on the host, where it survives etcdtui but not a loss of power."""
        self.host.process.start_thread("command", function)

    def terminate(self):
        self._is_terminated = True

    def print(self, *lines):
        self.stdout += "".join(f"{line}\n" for line in lines).encode()

    def fail(self, message, status=1):
        self.stderr += f"{message}\n".encode()
        return status

    def sleep(self, seconds):
        self.cluster.scheduler.wait(seconds)
        if self._is_terminated:
            raise Killed
        self.cluster.etcd.settle()

    def ask_runtime(self):
        """Wait for crictl's listing, and return the lines with which the script reports its failure."""
        if not self.host.is_runtime_up:
            return ["no-runtime"]
        limit = re.search(r"list_containers (\d+) ", self._script)
        seconds = float(limit[1]) if limit else DEFAULT_REQUEST_TIMEOUT
        if self.host.runtime_delay:
            self.sleep(min(self.host.runtime_delay, seconds))
        return ["no-runtime", "late-runtime"] if self.host.runtime_delay >= seconds else []

    def record(self, *words):
        self.cluster.record_change(self.host.name, *words)

    def move(self, source, target):
        """Like ``mv -n -T``. Return whether anything was moved."""
        if moved := self.files.move(source, target):
            self.record("mv", source, target)
        return moved

    def reject(self, argv):
        error = NotImplementedError(
            f"The simulation does not know this command on {self.host.name}: {shlex.join(argv)}"
        )
        self.cluster.scheduler.fail_test(error)

    def run_as_user(self, argv):
        """Run a command as the SSH user, and return its exit code."""
        if argv[:2] == LAYOUT.sudo:
            return self.run(argv[2:])
        if argv == ("true",) or argv[-1] == "etcdtui-hostname":
            return self.run(argv)
        return self.fail(f"{argv[0]}: Permission denied")

    def run(self, argv):
        """Run a command as root, and return its exit code."""
        self.cluster.etcd.settle()
        for word, error in self.cluster.command_failures.items():
            if word in argv:
                return self.fail(error)
        return self._dispatch(tuple(argv)) or 0

    def _dispatch(self, argv):
        match argv:
            case ("sh", "-c", script, _, *args) if script in SCRIPTS:
                if SCRIPTS[script] in _NEED_DISK_SPACE and not self.host.disk.free:
                    return self.fail("sh: write error: No space left on device")
                self._script = script
                return SCRIPTS[script](self, *args)
            case ("sh", "-c", commands._EXEC_IN_CONTAINER_SCRIPT, "crictl", *command):
                if not self._find_container():
                    return self.fail("no container of etcd runs here")
                return self._run_in_container(command)
            case ("sh", "-c", commands._EXEC_IN_CONTAINER_OR_ON_HOST_SCRIPT, "crictl", _, _, _, _, *command):
                if not self._find_container():
                    return self._run_with_host_etcdctl(command)
                return self._run_in_container(command)
            case ("crictl", commands.CRICTL_TIMEOUT_OPTION, *command):
                return self._dispatch(("crictl", *command))
            case ("crictl", "exec", container, *command):
                if container != self.cluster.find_etcdctl_container(self.host):
                    return self.fail(f'could not find container "{container}"')
                return self._run_in_container(command)
            case ("sh", "-c", commands._ENV_TO_FLAGS_SCRIPT, *command) | ("env", "-u", _, *command):
                return self.run(command if argv[0] == "sh" else ("env", *command))
            case ("env", assignment, *command) if "=" in assignment:
                self.environment.update([assignment.split("=", 1)])
                return self.run(("env", *command))
            case ("env", *command) | ("timeout", "-k", _, _, *command):
                return self.run(command)
            case (openshift_scripts.ETCDCTL, *_):
                return self._run_with_host_etcdctl(("etcdctl", *argv[1:]))
            case (program, *args) if program.rpartition("/")[2] == "etcdctl":
                return run_etcdctl(self, *args)
            case (program, *args) if program.removeprefix("/usr/local/bin/") in self.cluster.release.scripts:
                return openshift_scripts.run_script(self, program.rpartition("/")[2], *args)
        return self._run_utility(argv)

    def _find_container(self):
        return self.cluster.find_etcdctl_container(self.host) if self.host.is_runtime_up else ""

    def _run_in_container(self, command):
        """After a failed command, crictl adds a line of its own and exits with 1 (cri-tools, exec.go)."""
        container = self.cluster.find_etcdctl_container(self.host)
        if status := self.run(command):
            message = f"execing command in container {container}: command terminated with exit code {status}"
            return self.fail(f'time="2026-01-01T00:00:00Z" level=fatal msg="{message}"')
        return 0

    def _run_with_host_etcdctl(self, command):
        if not self.files.exists(openshift_scripts.ETCDCTL):
            return self.fail("env: 'etcdctl': No such file or directory", 127)
        self.host.running_etcdctl_count += 1
        try:
            return self.run(command)
        finally:
            self.host.running_etcdctl_count -= 1

    def _run_utility(self, argv):
        host = self.host
        match argv:
            case ("true",):
                pass
            case ("mv", "-n", "-T", "--", source, target):
                if not self.files.exists(source):
                    return self.fail(f"mv: cannot stat '{source}': No such file or directory")
                self.move(source, target)
            case ("rm", "-f" | "-rf" as option, "--", *paths):
                for path in filter(self.files.exists, paths):
                    if option == "-f" and self.files.is_directory(path):
                        return self.fail(f"rm: cannot remove '{path}': Is a directory")
                    self.files.remove(path)
                    self.record("rm", path)
            case ("rmdir", "--", path):
                if self.files.list_directory(path):
                    return self.fail(f"rmdir: failed to remove '{path}': Directory not empty")
                self.files.remove(path)
            case ("ovs-vsctl", _, "get", "Open_vSwitch", ".", "external_ids:system-id"):
                self.print(f'"{host.chassis_id}"')
            case ("systemctl", "is-active", "kubelet.service"):
                self.print(host.kubelet)
                return 0 if host.kubelet == "active" else 3
            case ("systemctl", "start" | "restart", "kubelet.service"):
                self.record(*argv)
                host.start_kubelet()
            case ("crictl", "stop", timeout, container):
                if not host.is_etcd_running or not host.etcd.id.startswith(container):
                    return self.fail(f'could not find container "{container}"')
                self.record("crictl", "stop")
                self.sleep(float(timeout.removeprefix("--timeout=")))
                host.end_etcd(137)
            case ("chronyc", *_) if not host.time_source.server:
                self.print("506 Cannot talk to daemon")
                return 1
            case ("chronyc", "-n", "tracking"):
                self.print(f"Reference ID    : C0A83201 ({host.time_source.server})")
                self.print(f"System time     : {host.clock_offset} seconds fast of NTP time")
            case ("chronyc", "makestep") | ("systemctl", "restart", "chronyd.service"):
                self.record(*argv)
                host.clock_offset, host.time_source = 0.0, TimeSource("ntp1", 0.0, 0.0)
            case ("sh", "-c", script) if script == _OVN_RESET:
                self.record("reset OVN")
            case _:
                return self.reject(argv)
        return 0
