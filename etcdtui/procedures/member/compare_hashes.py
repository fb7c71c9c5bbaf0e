"""Comparison of the voters' key hashes at the lowest revision that all of them have."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import etcdctl_output as answers
from etcdtui.etcd import stderr_causes as causes
from etcdtui.etcd.commands import ClientAccess, endpoint_hashkv_json, endpoint_status_json
from etcdtui.model.cluster.key_hashes import Comparison, HashAnswer, Sameness, compare
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.members import Member
from etcdtui.remote.runner import Runner
from etcdtui.text import clean

TIMEOUT = 20.0  # seconds for one request
TRIES = 3  # attempts, because a compaction may pass the chosen revision


class Asking(Protocol):
    """The part of ClusterAccess that the comparison needs."""

    def view(self) -> ClusterView: ...
    def runner(self, host: str) -> Runner: ...
    def etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]: ...


def compare_hashes(world: Asking, without: Collection[int] = ()) -> Comparison:
    """Compare the key hashes of all voters except those in ``excluded_ids``.

    Blocks. Raises Unreachable if no host can query etcd.
    """
    listed = world.view().members.value
    members = listed.members if listed else ()
    voters = [m for m in members if not m.learner and m.id not in without]
    learners = [m.label for m in members if m.learner]
    host, access = world.etcdctl()
    runner = world.runner(host)
    comparison = compare(0, (), learners)
    for _ in range(TRIES):
        revision, missing = _lowest(runner, access, voters)
        hashes = [missing.get(m.id) or _hash(runner, access, m, revision) for m in voters]
        comparison = compare(revision, hashes, learners)
        if comparison.sameness is not Sameness.UNKNOWN or not any(answer.overtaken for answer in hashes):
            break
    return comparison


def _lowest(
    runner: Runner, access: ClientAccess, voters: Sequence[Member]
) -> tuple[int, dict[int, HashAnswer]]:
    """Return the lowest revision among the responding members, and an error for each of the others."""
    revisions: list[int] = []
    missing: dict[int, HashAnswer] = {}
    for member in voters:
        if not member.client_urls:
            missing[member.id] = HashAnswer(member.label, trouble="it never started")
            continue
        url = member.client_urls[0]
        try:
            done = runner.run(endpoint_status_json(access, [url]), timeout=TIMEOUT)
            status = answers.endpoint_statuses(done.out()).get(url) if done.stdout.strip() else None
        except EtcdTuiError as exc:
            missing[member.id] = HashAnswer(member.label, trouble=exc.message)
            continue
        if status is None:
            missing[member.id] = HashAnswer(member.label, trouble=_why(done.err()))
        else:
            revisions.append(status.revision)
    return min(revisions, default=0), missing


def _hash(runner: Runner, access: ClientAccess, member: Member, revision: int) -> HashAnswer:
    url = member.client_urls[0]
    try:
        done = runner.run(endpoint_hashkv_json(access, revision, [url]), timeout=TIMEOUT)
        told = answers.endpoint_hashes(done.out()) if done.ok else ()
    except EtcdTuiError as exc:
        return HashAnswer(member.label, trouble=exc.message)
    if not told:
        return HashAnswer(member.label, trouble=_why(done.err()), overtaken="compacted" in done.err())
    return HashAnswer(member.label, told[0].hash, told[0].compacted)


def _why(said: str) -> str:
    if "compacted" in said:
        return "it has already compacted that revision"
    if "future revision" in said:
        return "it has not reached that revision yet"
    problem = causes.explain(said)
    if problem:
        return problem.message
    return clean(causes.last_words(said), 200) or "it did not respond"
