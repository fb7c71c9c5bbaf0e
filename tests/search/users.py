"""What the user has when the incident begins: a login, backups, and what etcdtui has saved."""

import os
import shutil
from dataclasses import replace
from pathlib import Path

from etcdtui.model.membership.members import MemberList
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, save_inventory
from tests.search import truth
from tests.search.case import Backups, Login, SavedState
from tests.sim.cluster import OPENSHIFT_ID
from tests.sim.files import LAYOUT, File
from tests.sim.operators import DAY

CRON_DIRECTORIES = (LAYOUT.backups, f"{LAYOUT.backups}/nightly")  # on a host
CRON_FOLDER = "nightly-{}"  # elsewhere, for each time stamp
WATCHING_SECONDS = (15.0, 60.0)  # between the start of etcdtui and the first request


def log_in(world, user):
    """A token is made while the cluster still works."""
    if user.login is Login.NEW_TOKEN:
        world.cluster.api.log_in()


def arrive(world, user, *, keeps_journal):
    """The cluster is in the state of its start. From now on, etcdtui runs on this user's machine."""
    world.log(f"user: {user}")
    world.etcdtui.kill()
    world.user = user
    if user.login is Login.EXPIRED_TOKEN:
        world.cluster.api.expire_token()
    elif user.login is Login.DEAD_BALANCER:
        world.cluster.api.is_external_balancer_down = True
    if user.backups is not Backups.OWN:
        _leave_only_cron_backups(world, user.backups)
    if user.saved is SavedState.OUTDATED:
        _save_outdated_inventory(world)
    if user.saved is not SavedState.CURRENT and not keeps_journal:
        shutil.rmtree(world.directory / "journal", ignore_errors=True)
        world.runs_of_absent_colleagues.update(world.runs)
        world.runs.clear()
    world.restart_etcdtui()
    world.etcdtui.wait(world.random.choice(WATCHING_SECONDS))


def get_help(world):
    """Somebody ends the faults that etcdtui has not led to, and brings a login that works."""
    world.log("help arrives")
    world.cures += world.lasting_cures
    world.lasting_cures.clear()
    world.end_faults()
    world.cluster.api.is_external_balancer_down = False
    world.cluster.api.use_certificate()
    world.is_helped = True
    world.user = replace(world.user, login=Login.TOKEN, saved=SavedState.CURRENT)
    world.restart_etcdtui()
    world.cluster.advance(60)


def _leave_only_cron_backups(world, location):
    """A cron job leaves the script's two files, and no manifest."""
    cluster, directory = world.cluster, world.directory
    paths = [
        path for path in (directory / "backups").rglob("*_2???-*") if path.name.endswith((".db", ".tar.gz"))
    ]
    files = {path.name: path.read_bytes() for path in paths}
    written_at = {name: _find_write_time(cluster, name) for name in files}
    shutil.rmtree(directory / "backups", ignore_errors=True)
    for host in cluster.hosts.values():
        host.files.remove(LAYOUT.backups)
    if location is Backups.ON_HOST:
        host = world.random.choice(truth.list_live_hosts(cluster) or list(cluster.hosts.values()))
        parent = world.random.choice(CRON_DIRECTORIES)
        host.files.update({f"{parent}/{name}": File(files[name], written_at[name]) for name in files})
        return
    parent = directory / ("backups" if location is Backups.LOCAL else "nas/prod")
    for name, content in files.items():
        path = parent / CRON_FOLDER.format(_parse_stamp(name)) / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        os.utime(path, (written_at[name], written_at[name]))


def _parse_stamp(name):
    return name.removeprefix("snapshot_").removeprefix("static_kuberesources_").partition(".")[0]


def _find_write_time(cluster, name):
    files = (item for host in cluster.hosts.values() for item in host.files.items())
    return next((file.modified for path, file in files if Path(path).name == name), cluster.now)


def _save_outdated_inventory(world):
    """Since it was saved, every member has got a new ID at the same address."""
    cluster = world.cluster
    state = cluster.state or cluster.last_agreed_state
    members = tuple(replace(member, id=member.id + 0x1000) for member in state.members)
    inventory = Inventory(
        tuple((host.name, host.address) for host in cluster.hosts.values()),
        # Replacements keep the ID of etcd's cluster, and a restore changes it.
        MemberList(state.cluster_id + world.random.choice((0, 0x1000)), members),
        cluster.now - 100 * DAY,
        openshift_id=OPENSHIFT_ID,
    )
    save_inventory(get_inventory_path(world.directory, "prod"), inventory)
