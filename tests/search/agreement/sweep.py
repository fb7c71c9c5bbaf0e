"""Brings a cluster into a state of the advice search, places its backups, and asks a question.

A case is named ``QUESTION:STATE@PLACEMENT``.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from etcdtui.config.user import get_state_directory
from etcdtui.monitoring.state_directory.saved_inventory import Inventory, get_inventory_path, save_inventory
from tests.search.advice.follower import _arrange
from tests.search.advice.states import STATES, compute_seed
from tests.search.agreement import backup_list, take_down
from tests.search.agreement.placements import PLACEMENTS, SIMPLE_PLACEMENTS, place_backups
from tests.search.starts import RELEASES, write_keys
from tests.search.trial import describe_crash
from tests.sim.cluster import NODE_1, OPENSHIFT_ID
from tests.sim.cron_backups import take_cron_backup

HEALTHY_STATE = "no-backup/healthy"
UNSEARCHED_DIRECTORY = "/root/kept"
# They need a plain backup on a host.
_RESTORES_BY_HAND = re.compile(r"abandoned/((etcd-)?(restore|rollback)|restore-set|without-scripts)/")


@dataclass(frozen=True)
class Question:
    """``list_disagreements(cluster, directory)`` yields a line for each wrong answer.

    Each state gets one of the ``placements``.
    """

    list_disagreements: Callable
    placements: Sequence[str] = PLACEMENTS


QUESTIONS = {
    "backups": Question(backup_list.list_disagreements),
    # Most of these have a verified backup off the cluster, without which every answer is no.
    "take-down": Question(
        take_down.list_disagreements,
        (
            "own-here",
            "own-store",
            "own-here+packed-host",
            "own-store+foreign-here",
            "cron-host",
            "ownpacked-here",
        ),
    ),
}

# The others differ from one of these only in what the user does next, or in their backups.
DISTINCT_STATES = [
    name
    for name, state in STATES.items()
    if state.has_backup and not (state.plans_at_once or state.follows_refusals)
]


def list_cases(question, seed=0):
    """Return each state with one placement, and a healthy cluster with each single backup."""
    placements = QUESTIONS[question].placements
    pairs = [(HEALTHY_STATE, placement) for placement in SIMPLE_PLACEMENTS]
    pairs += [
        (name, placements[(compute_seed(name) // 2 + seed) % len(placements)]) for name in DISTINCT_STATES
    ]
    return [f"{question}:{name}@{placement}" for name, placement in pairs]


def run_case(trials, case):
    """Return the case and its disagreements."""
    question, _, rest = case.partition(":")
    name, _, placement = rest.partition("@")
    state, seed = STATES[name], compute_seed(name)
    options = {"release": state.release or RELEASES[seed % 2], "machines": state.machines}
    if state.size > 3:
        options |= {"size": state.size, "installed_size": 3}
    try:
        with trials.copy_world(write_keys, seed, **options) as world:
            place_backups(world, placement)
            if _RESTORES_BY_HAND.match(name):
                take_cron_backup(world.cluster, NODE_1, directory=UNSEARCHED_DIRECTORY)
            _save_cluster_id()
            _arrange(world, state, is_watching=False)
            world.etcdtui.kill()
            world.cluster.observers.clear()  # the referee, which would judge the copies too
            return case, list(QUESTIONS[question].list_disagreements(world.cluster, world.directory))
    except Exception as error:
        crash = describe_crash(error)
        return case, [f"{crash}\n{crash.detail}"]


def _save_cluster_id():
    """The real monitor saves it, for the commands that do not connect. The simulated one does not."""
    save_inventory(get_inventory_path(get_state_directory(), "prod"), Inventory(openshift_id=OPENSHIFT_ID))
