"""Records what this version stores, as fixtures for later ones: ``python -m tests.tools.record_release``.

It runs labs, one at a time, and needs the newer etcd in ``ETCDTUI_ETCD_DIR``. Names of parts select some.
"""

import gzip
import json
import os
import re
import socket
import sys
import tempfile
import zlib
from contextlib import contextmanager
from pathlib import Path

from etcdtui import __version__
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.monitoring.gather.view_migration import FORMAT
from etcdtui.procedures.journal.writer import Journal
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.search.case import parse_case
from tests.search.starts import STARTS
from tests.search.trial import Trials
from tests.support.archives import read_archive
from tests.support.clusters.filled_views import describe_stored_types
from tests.support.labs.command_line import run_etcdtui
from tests.support.labs.restore_runs import run_lab_etcdctl
from tests.support.records import RELEASED
from tests.support.releases import ROOT, run_driver
from tests.support.waiting import poll_until
from tests.unit.gather.test_view_migration import DATA, VIEW_FILE, conclude, load_saved_cluster

VIEWS, RUNS = DATA / __version__, RELEASED / f"runs-{__version__}"
STARTS_BY_SETTING = {
    "4.19,3,ssh": "restore-working restore-quorum undo-half-done undo-finished replace-crashing "
    "replace-machine replace-metal-same exchange-set repair-process repair-certificate repair-host "
    "defragment nospace backup backup-download backup-upload backup-fetch prune leadership maintenance "
    "leftovers csrs guard rolling prepare",
    "4.16,3,ssh": "restore-outage restore-survivor",
    "4.19,3,api": "replace-crashing",
}


def remove_machine_details(text, home):
    text = text.replace(str(home), "/srv/home")
    text = re.sub(rf"{re.escape(tempfile.gettempdir())}/etcdtui-[0-9a-f]{{8}}", "/srv/lab", text)
    return re.sub(rf'(?<=[@"]){re.escape(socket.gethostname())}\b', "bastion", text)


def remove_host_details(view_text):
    """A lab's hosts report the addresses and the processes of this machine."""

    def clean(fields):
        if "other_processes" in fields:
            fields["other_processes"] = [
                process if process["name"] == "etcd" else {**process, "name": "other", "owner": ""}
                for process in fields["other_processes"]
            ]
        if (evidence := fields.get("host_evidence")) and evidence["addresses"]:
            evidence["addresses"] = ["192.0.2.10"]
        return fields

    return json.dumps(json.loads(view_text, object_hook=clean))


class LabRecorder:
    def __init__(self, monitor, home):
        self.monitor, self.lab, self._home = monitor, monitor.lab, home
        self._state = home / "etcdtui"

    def save_view(self, name, cause=None):
        """Gather until the archive shows the cause."""
        archive, path = self._home / f"{name}.tar.gz", VIEWS / "conclusions.json"
        arguments = ("gather", "--read-only", "--file", str(archive), "--config", str(self.lab.config))

        def gather():
            archive.unlink(missing_ok=True)
            run_etcdtui(self._home, *arguments)
            conclusion = conclude(load_saved_cluster([archive]).view)
            return conclusion if cause in (None, *conclusion["causes"].values()) else None

        conclusions = json.loads(path.read_text()) if path.exists() else {}
        conclusions[name] = poll_until(gather, lambda: f"No archive showed {cause}.")
        path.write_text(json.dumps(conclusions, indent=2, sort_keys=True) + "\n")
        text = remove_machine_details(read_archive(archive)[str(VIEW_FILE)], self._home)
        (VIEWS / f"{name}.json.gz").write_bytes(gzip.compress(remove_host_details(text).encode(), mtime=0))

    def save_manifest(self):
        (path,) = self.lab.directory.glob("backups/*/*.manifest.json")
        text = remove_machine_details(path.read_text(), self._home)
        (RELEASED / f"manifest-{__version__}.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))

    def run(self, *arguments, kill_after=""):
        return run_driver(ROOT, self.lab.config, self._state, *arguments, kill_after=kill_after)

    def save_killed_run(self, *arguments, after_step):
        assert self.run(*arguments, kill_after=after_step).get("step") == after_step
        run = Journal(self._state / "journal").list_runs()[0]
        lock = self.lab.directory / "nodes/masternode1/var/tmp/etcdtui/lock"
        for source, suffix in ((run.path, "jsonl"), (lock, "lock")):
            (RUNS / f"{run.id}.{suffix}").write_text(remove_machine_details(source.read_text(), self._home))
        progress, _, packed = lock.with_suffix(".run").read_bytes().partition(b"\n")
        record = remove_machine_details(zlib.decompress(packed).decode(), self._home)
        (RUNS / f"{run.id}.lock.run").write_bytes(progress + b"\n" + zlib.compress(record.encode()))
        return run


@contextmanager
def start_lab(home, **options):
    with Lab(keys=200, pace=0.2, **options) as lab, monitor_lab(lab, home / "watch") as monitor:
        yield LabRecorder(monitor, home)


def record_types(_home):
    rows = sorted(f'"{kind.__name__}": {json.dumps(row)}' for kind, row in describe_stored_types().items())
    (VIEWS / "types.json").write_text(f'{{"format": {FORMAT}, "types": {{\n' + ",\n".join(rows) + "\n}}\n")


def record_plans(home):
    trials, headers = Trials(home), []
    for setting, starts in STARTS_BY_SETTING.items():
        for start in starts.split():
            with trials.open_world(parse_case(f"{start},{setting},resume,1")) as world:
                plan = world.plan(STARTS[start].arrange(world)()).procedure
                writer, run = Journal(home / f"journal-{len(headers)}").open_run(plan, world.cluster.now)
                writer.close()
                headers.append(remove_machine_details(run.path.read_text(), home))
    (RELEASED / f"journal-{__version__}.jsonl").write_text("".join(headers))


def record_restore(home):
    with start_lab(home) as recorder:
        recorder.save_view("healthy")
        assert recorder.run("backup")["ending"] == "done"
        recorder.save_manifest()
        run_lab_etcdctl(recorder.monitor, "put", "/wanted/after", "1")
        restore = recorder.save_killed_run("restore", after_step="etcd")
        recorder.save_view("restore-running")
        recorder.save_killed_run("undo", restore.id, after_step="restore")


def record_replacement(home):
    with start_lab(home) as recorder:
        recorder.lab.run_action("damage-data", "masternode3")
        recorder.save_view("database-corrupt", "data-damaged")
        recorder.save_killed_run("replace", "masternode3", after_step="remove")


def record_quorum_restore(home):
    os.environ["ETCD_SNAPSHOT_COUNT"] = "20"  # a member without a Raft snapshot gets an ordinary restore
    with start_lab(home, release="newest") as recorder:
        for number in range(25):
            run_lab_etcdctl(recorder.monitor, "put", f"/wanted/{number}", "1")
        recorder.lab.run_action("damage-data", "masternode3")
        recorder.lab.run_action("power-off", "masternode2")
        recorder.monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
        recorder.save_view("quorum-lost", "data-damaged")
        assert recorder.save_killed_run("quorum-restore", after_step="etcd").kind == "quorum-restore"


PARTS = {
    "types": record_types,
    "plans": record_plans,
    "restore": record_restore,
    "replacement": record_replacement,
    "quorum-restore": record_quorum_restore,
}

if __name__ == "__main__":
    VIEWS.mkdir(exist_ok=True)
    RUNS.mkdir(exist_ok=True)
    for part in sys.argv[1:] or PARTS:
        with tempfile.TemporaryDirectory() as directory:
            os.environ.update(XDG_DATA_HOME=directory, XDG_STATE_HOME=directory)
            PARTS[part](Path(directory))
        print(f"Recorded: {part}", flush=True)
