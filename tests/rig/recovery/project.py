"""One namespace of the API server, with the commands that a user would run on it."""

import json
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass

import yaml

from tests.rig.control_plane import run_command
from tests.rig.driving import build_argv
from tests.rig.layout import ETCD
from tests.rig.openshift import make_namespace
from tests.support.objects import STAMP, write_resources_archive
from tests.support.waiting import WAIT_TIMEOUT, poll_until

POLL_INTERVAL = 0.2  # seconds; each poll starts kubectl


@dataclass(frozen=True)
class CommandResult:
    code: int
    output: str

    @property
    def last_event(self):
        return json.loads(self.output.splitlines()[-1])

    @property
    def outcomes(self):
        """The outcome of each object, by a name such as "Deployment web"."""
        pairs = [(name, group["outcome"]) for group in self.last_event["objects"] for name in group["names"]]
        assert len(pairs) == len(dict(pairs)), "an object has several outcomes"
        return dict(pairs)

    def list_remarks(self, *words):
        """List the warning and the reasons of a plan that contain all of these words."""
        remarks = (self.last_event["warning"], *self.last_event["reasons"])
        return [remark for remark in remarks if all(word in remark for word in words)]


class Project:
    def __init__(self, kubectl, etcd, name, directory):
        self.name, self.backup = name, directory / "backup"
        self.kubeconfig = kubectl.kubeconfig
        self._kubectl, self._etcd = kubectl, etcd
        kubectl.apply(make_namespace(name))
        self.wait_for("serviceaccount/default")  # pods are refused until it exists

    def kubectl(self, *args, **options):
        return self._kubectl("-n", self.name, *args, **options)

    def etcdctl(self, *args, **options):
        return run_command(ETCD / "etcdctl", f"--endpoints={self._etcd}", *args, **options)

    def apply(self, *objects, manager="installer"):
        """Apply the objects on the server's side, with their status if they have one."""
        command = ("apply", "--server-side", f"--field-manager={manager}", "-f", "-")
        self.kubectl(*command, stdin=yaml.safe_dump_all(objects))
        if with_status := [item for item in objects if "status" in item]:
            self.kubectl(*command, "--subresource=status", stdin=yaml.safe_dump_all(with_status))

    def try_to_create(self, item):
        """Return whether the server accepts the object in a dry run."""
        return bool(
            self.kubectl("create", "--dry-run=server", "-f", "-", stdin=json.dumps(item), check=False)
        )

    def patch(self, target, patch):
        self.kubectl("patch", target, "--type=merge", "-p", json.dumps(patch))

    def find(self, target):
        """Return the object KIND/NAME, or None."""
        output = self.kubectl("get", target, "-o", "json", "--show-managed-fields", "--ignore-not-found")
        return json.loads(output) if output else None

    def wait_for(self, target, is_ready=bool):
        def find_if_ready():
            found = self.find(target)
            return found if found and is_ready(found) else None

        return poll_until(find_if_ready, lambda: f"{target}: {self.find(target)}", interval=POLL_INTERVAL)

    def wait_until_bound(self, claim):
        """Return the name of the claim's volume."""
        bound = self.wait_for(f"pvc/{claim}", lambda found: found["status"].get("phase") == "Bound")
        return bound["spec"]["volumeName"]

    def delete(self, *targets):
        """Delete the objects, and wait until they and the pods of workloads are gone."""
        self.kubectl("delete", *targets, "--cascade=foreground")

    def delete_namespace(self):
        self.kubectl("delete", "namespace", self.name, "--wait=false")
        poll_until(lambda: not self.find(f"namespace/{self.name}"), interval=POLL_INTERVAL)

    def back_up(self):
        self.backup.mkdir()
        self.etcdctl("snapshot", "save", self.backup / f"snapshot_{STAMP}.db")
        write_resources_archive(self.backup)

    def recover(self, *args):
        with self.start_recovery(*args) as process:
            return wait_for_result(process)

    def start_recovery(self, *args):
        return self._start_on_cluster("recover", self.backup, *args, "-n", self.name, "--yes")

    def plan(self):
        with self._start_on_cluster("recover", self.backup, "-n", self.name, "--dry-run") as process:
            return wait_for_result(process)

    def resume(self):
        with self._start_on_cluster("resume", "--yes") as process:
            return wait_for_result(process)

    def extract(self, *args):
        with start_etcdtui("extract", self.backup, *args, "-n", self.name) as process:
            return wait_for_result(process)

    def _start_on_cluster(self, *args):
        return start_etcdtui(*args, "--json", "--kubeconfig", self.kubeconfig)


@contextmanager
def start_etcdtui(*args):
    with subprocess.Popen(build_argv(None, *args), stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_for_result(process):
    output, _ = process.communicate(timeout=3 * WAIT_TIMEOUT)
    print(f"$ etcdtui {process.args[3:]}: {process.returncode}\n{output}")
    return CommandResult(process.returncode, output)


def list_managers(item):
    return sorted(
        (entry["manager"], entry["operation"]) for entry in item["metadata"].get("managedFields", ())
    )


def list_owner_uids(item):
    return [reference["uid"] for reference in item["metadata"].get("ownerReferences", ())]
