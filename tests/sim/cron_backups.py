"""Backups that etcdtui did not take: the two files of cluster-backup.sh, without a manifest."""

import os
import posixpath

from tests.sim.files import LAYOUT
from tests.sim.shell import Shell


def take_cron_backup(cluster, host_name, *, copy_to=None, keep_on_host=True, force=False, directory=None):
    """Run the script on a host as a cron job would, and return the backup's stamp, or None if it failed.

    ``copy_to`` is a directory that gets the files in a subdirectory: ``etcdtui.directory / "backups"`` for
    this machine, or ``STORE / "prod"`` for a directory store.
    """
    host, directory = cluster.hosts[host_name], directory or LAYOUT.backups
    earlier_paths, shell, statuses = set(host.files), Shell(cluster, host), []
    argv = ("/usr/local/bin/cluster-backup.sh", *(("--force",) if force else ()), directory)
    shell.start(lambda: statuses.append(shell.run(argv)))
    cluster.advance_until(lambda: statuses)
    if statuses != [0]:
        return None
    paths = sorted(path for path in host.files.keys() - earlier_paths if path.startswith(f"{directory}/"))
    stamp = posixpath.basename(paths[0]).removeprefix("snapshot_")[:17]
    for path in paths:
        file = host.files[path] if keep_on_host else host.files.pop(path)
        if copy_to is not None:
            target = copy_to / f"cron-{stamp}" / posixpath.basename(path)
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_bytes(file.content)
            os.utime(target, (file.modified, file.modified))
    return stamp
