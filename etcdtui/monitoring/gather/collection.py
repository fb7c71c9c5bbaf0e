"""What one source has contributed to an archive, and what it could not."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.parallel import Failure, Outcome, Timeout, Value


@dataclass(frozen=True, slots=True)
class Gap:
    """Something that the archive lacks. ``subject`` is such as "the etcd log", which is of ``node``."""

    subject: str
    reason: str
    node: str = ""


@dataclass(frozen=True, slots=True)
class Collection:
    """``files`` holds text, or the JSON values of a .json or .yaml file, by path. Nothing is redacted yet."""

    files: Mapping[str, Any] = field(default_factory=dict)
    gaps: tuple[Gap, ...] = ()


def merge_collections(collections: Iterable[Collection]) -> Collection:
    parts = list(collections)
    files = {path: content for part in parts for path, content in part.files.items()}
    return Collection(files, tuple(gap for part in parts for gap in part.gaps))


def unwrap_collection(
    subject: str, outcome: Outcome[Collection], timeout: float, node: str = ""
) -> Collection:
    if isinstance(outcome, Value):
        return outcome.value
    return Collection(gaps=(Gap(subject, explain_outcome(outcome, timeout), node),))


def explain_outcome(outcome: Failure | Timeout, timeout: float) -> str:
    return outcome.error.message if isinstance(outcome, Failure) else f"no answer in {timeout:g} s"
