"""The scripts for the records of finished runs."""

from etcdtui.shell import load_script
from tests.sim.files import File


def list_records(files, directory):
    """Return their paths, oldest first."""
    paths = [path for path in files if path.startswith(f"{directory}/finished.")]
    return sorted(paths, key=lambda path: files[path].modified)


def keep_record(shell, directory, run, size, count):
    if not shell.host.disk.free:
        return shell.fail("No space left on device", 75)
    shell.files[f"{directory}/finished.{run}"] = File(shell.stdin, shell.cluster.now)
    for path in list_records(shell.files, directory)[: -int(count)]:
        shell.files.remove(path)
    return 0


def read_records(shell, directory, limit):
    for path in list_records(shell.files, directory):
        shell.stdout += shell.files[path].content[: int(limit)] + b"\n"


SCRIPTS = {load_script("records/keep"): keep_record, load_script("records/read"): read_records}
