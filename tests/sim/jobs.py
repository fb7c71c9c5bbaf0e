"""The scripts for a host's background jobs and its lock."""

import json
import zlib
from dataclasses import dataclass

from etcdtui.shell import load_script
from tests.sim.files import LAYOUT, File
from tests.sim.scheduler import Process


@dataclass
class Job:
    argv: tuple[str, ...]
    shell: object
    host_process: Process  # a restart of the host ends the job without an exit code
    started_at: int
    status: int | None = None
    ended_at: int | None = None

    @property
    def state(self):
        if self.status is not None:
            return "ended"
        return "vanished" if self.host_process.is_killed else "running"


@dataclass
class HostLock:
    run: str
    since: int
    refreshed_at: int
    fields: str = '"who": "ann@desk", "procedure": "A restore", "cluster": "prod"}'  # the end of its JSON
    shared: bytes = b""
    paused: HostLock | None = None


def _read_clock(shell):
    return int(shell.cluster.now + shell.host.clock_offset)


def _fail_for_space(shell):
    return shell.fail("No space left on device", 75)


def start_job(shell, directory, job_id, owner, *argv):
    host = shell.host
    if job_id in host.jobs:
        return shell.print("already")
    for other_id, other in host.jobs.items():
        if other.argv == argv and other.state == "running":
            return shell.fail(f"the same command is already running as {other_id}; wait for it to finish")
    if not host.disk.free:
        return _fail_for_space(shell)
    job = host.jobs[job_id] = Job(argv, type(shell)(shell.cluster, host), host.process, _read_clock(shell))

    def run():
        shell.cluster.scheduler.current.job = job
        status = job.shell.run(argv)
        job.status, job.ended_at = status, _read_clock(shell)

    shell.cluster.started_jobs.append(job_id)
    job.shell.start(run)
    return shell.print("started")


def poll_job(shell, directory, job_id, stdout_offset, stderr_offset, limit, prefix):
    job, measured = shell.host.jobs.get(job_id), "-"
    if prefix:
        files = (file for path, file in shell.files.items() if path.startswith(prefix))
        measured = sum(len(file.content) for file in files if isinstance(file, File))
    if job is None:
        return shell.print(f"etcdtui-job 1 absent - - {_read_clock(shell)} - 0 0 0 {measured}")
    stdout, stderr = job.shell.stdout[int(stdout_offset) :], job.shell.stderr[int(stderr_offset) :]
    status, ended_at = ("-", "-") if job.status is None else (job.status, job.ended_at)
    times = f"{job.started_at} {_read_clock(shell)} {ended_at}"
    shell.print(f"etcdtui-job 1 {job.state} {status} {times} {len(stdout)} {len(stderr)} 0 {measured}")
    shell.stdout += stdout + stderr
    return 0


def cancel_job(shell, directory, job_id, grace_seconds):
    job = shell.host.jobs.get(job_id)
    if job and job.state == "running":
        job.shell.terminate()
        job.status, job.ended_at = 143, _read_clock(shell)
    shell.print(f"etcdtui-job 1 {job.state if job else 'absent'}")


def remove_job(shell, directory, job_id):
    job = shell.host.jobs.get(job_id)
    if job and job.state == "running":
        return shell.print("etcdtui-job 1 running")
    shell.host.jobs.pop(job_id, None)
    return shell.print("etcdtui-job 1 gone")


def take_lock(shell, directory, run, fields, size=""):
    if shell.host.lock is not None or f"{directory}/lock.lost.{run}" in shell.files:
        return refresh_lock(shell, directory, run)
    if not shell.host.disk.free:
        return _fail_for_space(shell)
    now = _read_clock(shell)
    shell.host.lock = HostLock(run, now, now, fields, shell.stdin)
    return _print_lock(shell, "taken")


def refresh_lock(shell, directory, run, size=""):
    lock = shell.host.lock
    if lock and lock.run != run:
        lock = lock.paused
    if lock and lock.run == run:
        lock.refreshed_at = _read_clock(shell)
        lock.shared = (shell.stdin or lock.shared) if shell.host.disk.free else b""
    read_lock(shell, directory, run, 0)


def read_lock(shell, directory, run, limit):
    lock = shell.host.lock
    if marker := shell.files.get(f"{directory}/lock.lost.{run}"):
        shell.print(f"etcdtui-lock 1 lost {marker.content.decode()}")
    elif lock is None or lock.run != run:
        _print_lock(shell, "held" if lock else "gone")
    else:
        _print_lock(shell, "mine")
        shell.stdout += lock.shared[: int(limit)]


def release_lock(shell, directory, run):
    lock = shell.host.lock
    if lock and lock.run == run:
        shell.host.lock = lock.paused
    elif lock and lock.paused and lock.paused.run == run:
        lock.paused = None
    return _print_lock(shell, "held" if shell.host.lock else "gone")


def run_if_locked(shell, directory, run, is_held, *argv):
    has_lock = shell.host.lock and shell.host.lock.run == run
    if f"{directory}/lock.lost.{run}" in shell.files or (is_held and not has_lock):
        return shell.fail("etcdtui: the run has lost its lock", 79)
    return shell.run(argv)


def break_lock(shell, directory, run, fields, other_run, stale_seconds, size="", mode="", mark=""):
    now = _read_clock(shell)
    if lock := shell.host.lock:
        is_active = stale_seconds and now - lock.refreshed_at <= int(stale_seconds)
        is_marked = mark and mark in format_lock(shell.host, shell.cluster.now)
        if lock.run != other_run or (is_active and not is_marked):
            return _print_lock(shell, "held")
    elif mode == "heir":
        return _print_lock(shell, "gone")
    if not shell.host.disk.free and (lock is None or mode == "borrow"):  # each needs a new file
        return _fail_for_space(shell)
    shared = shell.stdin if shell.host.disk.free else b""
    shell.host.lock = HostLock(run, now, now, fields, shared, lock if mode == "borrow" else None)
    _print_lock(shell, "taken")
    if mode == "heir":
        marker = format_lock(shell.host, shell.cluster.now).encode()
        shell.files[f"{directory}/lock.lost.{other_run}"] = File(marker, shell.cluster.now)
    return 0


def replace_reservation(shell, directory, run, version, text):
    path = f"{directory}/reservation"
    if (file := shell.files.get(path)) and (
        f'{{"run": "{run}",'.encode() not in file.content and str(zlib.crc32(file.content)) != version
    ):
        return shell.print("kept")
    if text and not shell.host.disk.free:
        return shell.fail("No space left on device", 75)
    shell.files.remove(path)
    if text:
        shell.files[path] = File(text.encode(), _read_clock(shell))
    return shell.print("done")


def format_reservation(host, now):
    """Return the host's reservation as its probe prints it, or ""."""
    file = host.files.get(f"{LAYOUT.jobs}/reservation")
    if file is None:
        return ""
    return (
        f"{int(now + host.clock_offset)} {file.modified} {zlib.crc32(file.content)} {file.content.decode()}"
    )


def format_lock(host, now):
    """Return the host's lock as its scripts print it, or ""."""
    lock = host.lock
    if lock is None:
        return ""
    return "\t".join(_format_lock_file(x, now + host.clock_offset) for x in (lock, lock.paused) if x)


def _format_lock_file(lock, now):
    content = f'{{"run": {json.dumps(lock.run)}, "since": {lock.since}, {lock.fields}'
    progress = lock.shared.partition(b"\n")[0].decode()
    return f"{int(now)} {lock.refreshed_at} {content} {progress}"


def _print_lock(shell, result):
    shell.print(f"etcdtui-lock 1 {result} {format_lock(shell.host, shell.cluster.now)}")


SCRIPTS = {
    load_script("jobs/start"): start_job,
    load_script("jobs/poll"): poll_job,
    load_script("jobs/cancel"): cancel_job,
    load_script("jobs/remove"): remove_job,
    load_script("locks/reserve"): replace_reservation,
    load_script("locks/take"): take_lock,
    load_script("locks/refresh"): refresh_lock,
    load_script("locks/read"): read_lock,
    load_script("locks/release"): release_lock,
    load_script("locks/guard"): run_if_locked,
    load_script("locks/break"): break_lock,
}
