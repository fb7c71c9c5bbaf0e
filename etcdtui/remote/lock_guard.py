"""Makes a host check a run's lock in the same command that changes something.

This machine may sleep between its last check and sending the command, while somebody else finishes the run.

The engine wraps the commands of all steps that change something, including those that local work sends
through ``context.runner``.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.paths import Layout
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.link import Link, find_link
from etcdtui.remote.runner import CommandResult, Runner, Stream
from etcdtui.shell import load_script

_SCRIPT_NAME = "etcdtui-if-locked"
_REFUSED_EXIT_CODE, _REFUSED_MARKER = 79, b"etcdtui: the run has lost its lock"
_GUARD_WORDS = 7


def strip_lock_guard(argv: Sequence[str]) -> tuple[str, ...]:
    """Return the command as it was before ``GuardedRunner`` wrapped it."""
    sudo, command = split_sudo_prefix(argv)
    return (*sudo, *command[_GUARD_WORDS:]) if command[3:4] == (_SCRIPT_NAME,) else tuple(argv)


@dataclass(frozen=True, slots=True)
class GuardedRunner:
    """A Runner for the changes of one run. On a host that it could not lock, only a takeover stops them."""

    inner: Runner
    layout: Layout
    run_id: str
    is_locked: bool
    on_refusal: Callable[[], None]

    @property
    def host(self) -> str:
        return self.inner.host

    @property
    def link(self) -> Link | None:
        return find_link(self.inner)

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        result = self.inner.run(self._wrap(argv), timeout=timeout, stdin=stdin)
        if result.status == _REFUSED_EXIT_CODE and _REFUSED_MARKER in result.stderr:
            self.on_refusal()
            raise NotAllowed(
                f"{self.host} did not run the command, because this run no longer has its lock.",
                Advice("Try again, or see who has it:", format_cli_command("status")),
                code=Refusal.LOCKED,
            )
        return CommandResult(tuple(argv), result.status, result.stdout, result.stderr)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        return self.inner.stream(self._wrap(argv), timeout=timeout, bulk=bulk)

    def reconnect(self) -> None:
        self.inner.reconnect()

    def close(self) -> None:
        self.inner.close()

    def _wrap(self, argv: Sequence[str]) -> Sequence[str]:
        sudo, command = split_sudo_prefix(argv)
        if sudo != split_sudo_prefix(self.layout.sudo)[0]:  # the lock cannot be read without it, or in a pod
            return argv
        arguments = (self.layout.resolve(self.layout.jobs), self.run_id, "held" if self.is_locked else "")
        return (*sudo, "sh", "-c", load_script("locks/guard"), _SCRIPT_NAME, *arguments, *command)
