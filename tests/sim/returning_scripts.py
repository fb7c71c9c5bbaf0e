"""The scripts with which a restore deals with a host that has come back."""

from etcdtui.shell import load_script
from tests.sim.data import MemberData
from tests.sim.files import File


def read_times(shell, data):
    """File times follow the host's clock."""
    return (int(time + shell.host.clock_offset) for time in (data.created or 3600, data.modified))


def print_member_directories(shell, member, *targets):
    host = shell.host
    shell.print("state", f"host {host.hostname}", f"now {int(shell.cluster.now + host.clock_offset)}")
    archives = (path for path in shell.files if path.startswith(f"{member}-removed-archive-"))
    for path in (member, *targets, *archives):
        if isinstance(data := shell.files.get(path), MemberData):
            created, written = read_times(shell, data)
            is_open = host.is_etcd_running and host.etcd.data is data
            shell.print(f"data {created} {written} {'open' if is_open else 'closed'} {path}")
    shell.print("end")


def move_old_data(shell, member, beside, inside, created):
    data = shell.files.get(member)
    if data is None or next(read_times(shell, data)) != int(created):
        return 0
    target = inside if shell.host.data_is_mount_point else beside
    if not shell.files.move(member, target):
        return shell.fail(f"{target} already exists")
    shell.record("set aside", member, target)
    return 0


def add_former_members(shell, path, *member_ids):
    if not shell.host.disk.free:
        return shell.fail(f"sh: {path}: No space left on device")
    if shell.host.data is None:
        return shell.fail(f"sh: {path}: No such file or directory")
    earlier = shell.files.get(path, File()).content
    shell.files[path] = File(
        earlier + "".join(f"{word}\n" for word in member_ids).encode(), shell.cluster.now
    )
    return 0


SCRIPTS = {
    load_script("restore/member_directories"): print_member_directories,
    load_script("restore/move_old_data"): move_old_data,
    load_script("restore/former_members"): add_former_members,
}
