"""Takes backups in each form, and leaves each in one location.

A placement such as ``own-here+packed-host`` lists them from the oldest to the newest.
"""

import gzip
import json
import os
import posixpath
import shutil
from dataclasses import replace
from itertools import product

from tests.search.agreement.user_files import STORE_NAME
from tests.sim.cluster import NODE_2
from tests.sim.cron_backups import take_cron_backup
from tests.sim.files import LAYOUT, File

OTHER_OPENSHIFT_ID = "00000000-1111-2222-3333-444444444444"
SECONDS_BETWEEN_BACKUPS = 130.0  # after that, a part of a backup no longer counts as being written


def _keep(files):
    return files


def _pack(files):
    return {
        f"{name}.gz" if name.endswith(".db") else name: (
            replace(file, content=gzip.compress(file.content)) if name.endswith(".db") else file
        )
        for name, file in files.items()
    }


def _drop_snapshot(files):
    return {name: file for name, file in files.items() if not name.endswith(".db")}


def _give_to_other_cluster(files):
    """It keeps this cluster's name, as after a configuration was copied."""
    name = next(name for name in files if name.endswith(".json"))
    manifest = json.loads(files[name].content)
    manifest["cluster"] |= {"openshift_id": OTHER_OPENSHIFT_ID, "cluster_id": "1111aaaa1111aaaa"}
    return files | {name: replace(files[name], content=json.dumps(manifest).encode())}


def _take_with_etcdtui(world):
    world.etcdtui.take_backup()
    (directory,) = (world.directory / "backups").iterdir()
    now = world.cluster.now
    files = {path.name: File(path.read_bytes(), now) for path in directory.iterdir() if path.name[0] != "."}
    shutil.rmtree(directory)
    _take_files_from_hosts(world.cluster)
    return files


def _take_with_cron(world, *, force=False):
    assert take_cron_backup(world.cluster, NODE_2, force=force)
    return _take_files_from_hosts(world.cluster)


def _take_files_from_hosts(cluster):
    return {
        posixpath.basename(path): host.files.pop(path)
        for host in cluster.hosts.values()
        for path, file in list(host.files.items())
        if path.startswith(f"{LAYOUT.backups}/") and isinstance(file, File)
    }


FORMS = {
    "own": (_take_with_etcdtui, _keep),
    "cron": (_take_with_cron, _keep),
    "packed": (_take_with_cron, _pack),
    "ownpacked": (_take_with_etcdtui, _pack),
    "forced": (lambda world: _take_with_cron(world, force=True), _keep),
    "foreign": (_take_with_etcdtui, _give_to_other_cluster),
    "foreignpacked": (_take_with_etcdtui, lambda files: _pack(_give_to_other_cluster(files))),
    "partial": (_take_with_cron, _drop_snapshot),
}
LOCATIONS = ("host", "here", "store")
_SINGLES = [f"{form}-{location}" for form, location in product(FORMS, LOCATIONS)]
SIMPLE_PLACEMENTS = ("none", *_SINGLES)
PLACEMENTS = (*SIMPLE_PLACEMENTS, *map("+".join, product(_SINGLES, repeat=2)))


def place_backups(world, placement):
    """The cluster must be healthy, and have no backup yet."""
    world.cluster.observers.clear()  # the referee judges no preparation
    taken = []
    for item in placement.split("+") if placement != "none" else ():
        form, location = item.split("-")
        take, transform = FORMS[form]
        world.start_etcdtui()
        taken.append((transform(take(world)), location))
        world.etcdtui.kill()
        world.cluster.advance(SECONDS_BETWEEN_BACKUPS)
    for files, location in taken:
        _put_files(world, files, location)


def _put_files(world, files, location):
    if location == "host":
        host = world.cluster.hosts[NODE_2]
        host.files.update({f"{LAYOUT.backups}/{name}": file for name, file in files.items()})
        return
    stamp = next(name for name in files if name.startswith("static_")).removeprefix("static_kuberesources_")[
        :17
    ]
    parent = world.directory / ("backups" if location == "here" else f"{STORE_NAME}/prod")
    directory = parent / f"{stamp}-{NODE_2}"
    directory.mkdir(parents=True)
    for name, file in files.items():
        (directory / name).write_bytes(file.content)
        os.utime(directory / name, (file.modified, file.modified))
