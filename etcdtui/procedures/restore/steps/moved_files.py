"""The declared changes of steps that move files on a host.

The undo of a restore follows these declarations: it moves back whatever a step declares here.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from dataclasses import replace

from etcdtui.procedures.engine.changes import Change, Changed
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.restore.decision import Master
from etcdtui.procedures.states import StepState

FILES, DATA, PODS, ETCD = range(4)
"""The order of the undo on a host. etcd's manifest comes last, because it starts etcd."""


def moved(master: Master, path: str, *places: str, what: str, turn: int = FILES) -> Change:
    """Declare that a step moves a file or directory to the last of ``locations``.

    An earlier attempt may have moved it to one of the others. If a file is there, the step's check returns
    its location as the fact ``{"paths": [location]}``, so that the run's report can name it.
    """
    kept = places[-1]
    flags = ("-n", "-T") if turn == DATA else ("-n",)
    undo = shlex.join((*master.layout.sudo, "mv", *flags, "--", kept, path))
    return Change(what, undo, master.host, kept, turn=turn, path=path, places=places)


def manifest_moved(master: Master, pod: str, kept: str, what: str = "", *, earlier: str = "") -> Change:
    """Declare that a pod's manifest is moved to ``destination``.

    ``earlier_destination`` is where an earlier attempt may have put it.
    """
    places = (earlier, kept) if earlier else (kept,)
    turn = ETCD if pod == "etcd" else PODS
    return moved(master, master.manifest(pod), *places, what=what or f"the manifest of {pod}", turn=turn)


def data_moved(master: Master, kept: str, what: str = "etcd's data", *, later: str = "") -> Change:
    """Declare that etcd's data is moved to ``destination``.

    ``later_destination`` is where it may have been moved since.
    """
    change = moved(master, master.data, kept, what=what, turn=DATA)
    return replace(change, places=(kept, later)) if later else change


def disabled_or(master: Master, aside: str) -> Changed:
    """Return a function that reports where disable-etcd.sh, or an earlier attempt, moved etcd's manifest.

    The script may fail while it waits, after it has already moved the manifest.
    """

    def changed(past: StepHistory) -> Iterable[Change]:
        places = [master.disabled_manifest, aside]
        if past.state is StepState.DONE:
            places = [place for place in places if place in past.paths]
        return [replace(manifest_moved(master, "etcd", kept), sure=past.succeeded) for kept in places[:1]]

    return changed
