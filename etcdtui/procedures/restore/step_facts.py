"""What a restore has recorded of the data that it found, and of the etcd that it started."""

from dataclasses import dataclass
from typing import Any

from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore import step_keys


@dataclass(frozen=True, slots=True)
class SafetyCopy:
    """The recovery host's data after its stop. The fields are empty if it was not copied or not readable."""

    revision: int
    member_ids: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class StartedEtcd:
    """The restored etcd when the run first saw it. The fields are empty until then."""

    revision: int
    cluster_id: int | None


def get_safety_copy(run: StepContext | RunHistory) -> SafetyCopy:
    key = step_keys.SAFETY_COPY
    return SafetyCopy(_get_revision(run, key), tuple(_get_fact(run, key, "members") or ()))


def get_started_etcd(run: StepContext | RunHistory) -> StartedEtcd:
    key = step_keys.ETCD_STARTED
    return StartedEtcd(_get_revision(run, key), _get_fact(run, key, "cluster_id"))


def _get_revision(run: StepContext | RunHistory, key: str) -> int:
    revision = _get_fact(run, key, "revision")
    return revision if isinstance(revision, int) else 0


def _get_fact(run: StepContext | RunHistory, key: str, name: str) -> Any:
    if isinstance(run, RunHistory):  # without adding the step, so that any thread may ask
        return run.steps[key].facts.get(name) if key in run.steps else None
    return run.get_fact(key, name)
