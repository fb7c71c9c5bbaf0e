"""Final report of a replacement: lines of Markdown, and a summary sentence."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.hints import ReadKey
from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.move_aside import stays_within
from etcdtui.procedures.operator.goals import report_open_items
from etcdtui.procedures.replace.decision import Case, ReplaceDecision
from etcdtui.procedures.replace.operator_steps import LAST
from etcdtui.procedures.replace.rejoin_steps import newcomers
from etcdtui.text import counted, listed

LOOK = 20.0  # seconds for querying the final state from every source


def report_step(all_of_them: Sequence[ReplaceDecision]) -> Step:
    """Build the last step, which reports the old and new members, the kept files, and what to do next."""

    def work(world: StepContext, report: Reporter) -> CheckResult:
        world.look_again(LOOK)  # after a resume the view may still be empty
        for line in _lines(all_of_them, world):
            report.say(line)
        old = [f"{decided.name} ({decided.target.hex_id})" for decided in all_of_them]
        if all_of_them[0].only_removed:
            return CheckResult(
                True, f"{old[0]} was removed. {_standing(world)}", report_open_items(world.view())
            )
        new = [row.member for row in newcomers(all_of_them[0], world.view())]
        came = [f"{member.label} ({member.hex_id})" for member in new]
        verb = "was" if len(old) == 1 else "were"
        return CheckResult(
            True,
            f"{listed(old)} {verb} replaced by {listed(came) or 'no member yet'}. {_standing(world)}",
            report_open_items(
                world.view(), f"Older backups have the old member list. Take a new one: {WriteKey.BACKUP}"
            ),
        )

    return Step(
        key="report",
        title="Report what was done",
        why=f"Every command and its output is in the journal ({ReadKey.JOURNAL}).",
        phase=LAST,
        action=LocalWork(work),
        skippable=False,
        changes=(),
    )


def _lines(all_of_them: Sequence[ReplaceDecision], world: StepContext) -> Iterator[str]:
    for decided in all_of_them:
        target = decided.target
        verb = "removed" if decided.only_removed else "replaced"
        yield f"# {decided.name} was {verb}: {decided.case.value}"
        yield f"- removed: {decided.name}, ID {target.hex_id}, {listed(target.peer_urls)}"
        if decided.case is Case.CRASHING:
            yield f"- kept on {decided.host}: {decided.manifest_aside}"
            yield f"- kept on {decided.host}: {decided.data_aside}; delete it after a few healthy days"
            if not decided.beside:
                yield f"- {stays_within(decided.host, decided.layout)}"
        if decided.platform.machine:
            yield f"- machine deleted: {decided.platform.machine}"
        if decided.platform.successor:
            yield f"- machine created: {decided.platform.successor['metadata']['name']}"
    for row in newcomers(all_of_them[0], world.view()):
        yield f"- new: {row.member.label}, ID {row.member.hex_id}, {listed(row.member.peer_urls)}"
    yield f"- {_standing(world)}"


def _standing(world: StepContext) -> str:
    quorum = judge(world.view()).quorum
    failures = counted(quorum.tolerance, "failure")
    return f"{quorum.healthy}/{quorum.voters} members healthy, tolerates {failures}."
