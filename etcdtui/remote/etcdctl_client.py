"""Runs etcdctl on a host and returns its answer. The commands of planned steps are run by the engine instead.

Everything here raises EtcdctlFailed if etcdctl reports a failure, and UnexpectedOutput if its answer cannot
be parsed. The errors of ``Runner.run`` pass through, so callers can tell a failed host from a failed request.

Use ``EtcdctlClient`` for every other call, because it sets the timeout and words the error. Planned steps are
the exception because the journal must record their commands. etcdctl runs in its container while there is
one, because OpenShift's scripts overwrite the host's copy.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from etcdtui.errors import CommandFailed
from etcdtui.etcd import commands, etcdctl_output, json_fields
from etcdtui.etcd.commands import ClientAccess
from etcdtui.etcd.etcdctl_output import EndpointHash
from etcdtui.etcd.json_fields import MemberAlarm
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.model.messages.known_error import find_known_error
from etcdtui.model.messages.server_errors import SERVER_ERRORS
from etcdtui.remote.runner import CommandResult, Runner

MIN_RUN_TIMEOUT = 20.0  # seconds
STARTUP_MARGIN_SECONDS = 10.0  # for reaching the host and starting etcdctl in its container
_COMMAND_TIMEOUT_PATTERN = re.compile(r"--command-timeout=(\d+)s")


class EtcdctlFailed(CommandFailed):
    """etcdctl ran on a host, but failed to do ``action``, such as "list the alarms".

    ``reason`` is a clause that says why. ``cause`` is set if it is a known problem of access or quorum.
    """

    def __init__(self, host: str, action: str, result: CommandResult) -> None:
        from etcdtui.etcd import stderr_causes  # slow to import

        self.cause = stderr_causes.find_cause(result.stderr_text())
        if self.cause is not None:
            self.reason = self.cause.message
        elif result.ok:
            self.reason = "it returned no result"
        else:
            self.reason = result.reason.removeprefix("Error: ")
        known = find_known_error(SERVER_ERRORS, self.reason)
        explanation = known.explanation if known else ""
        super().__init__(
            f"etcdctl on {host} failed to {action} ({self.reason}).",
            self.cause.hint if self.cause else explanation,
            argv=result.argv,
            status=result.status,
            stderr=result.stderr_text(),
        )

    @property
    def is_revision_compacted(self) -> bool:
        """Whether etcd has already discarded the requested revision."""
        return "compacted" in self.stderr


def choose_run_timeout(argv: Sequence[str]) -> float:
    """Return the seconds to wait for a command. etcdctl's own timeout ends first, so it can say why."""
    for argument in argv:
        if match := _COMMAND_TIMEOUT_PATTERN.fullmatch(argument):
            return max(MIN_RUN_TIMEOUT, int(match[1]) + STARTUP_MARGIN_SECONDS)
    return MIN_RUN_TIMEOUT


@dataclass(frozen=True, slots=True)
class EtcdctlClient:
    """Runs etcdctl on the host of ``runner``.

    ``access`` is not used by ``run`` and ``run_unchecked``, which take finished commands. ``timeout``
    replaces ``choose_run_timeout`` for polling, which must give up sooner.
    """

    runner: Runner
    access: ClientAccess = field(default_factory=ClientAccess)
    timeout: float | None = None

    def run_unchecked(self, argv: Sequence[str]) -> CommandResult:
        """Run a command whose output is an answer even if its exit code is not 0."""
        return self.runner.run(argv, timeout=self.timeout or choose_run_timeout(argv))

    def run(self, action: str, argv: Sequence[str]) -> str:
        """Run a command that must succeed, and return its output. ``action`` completes "failed to …"."""
        result = self.run_unchecked(argv)
        if not result.ok:
            raise EtcdctlFailed(self.runner.host, action, result)
        return result.stdout_text()

    def request_json(self, action: str, *args: str, url: str, command_timeout: str) -> Mapping[str, Any]:
        """Send a subcommand such as ``get`` or ``put`` to one member, and return its JSON response."""
        argv = commands.make_etcdctl_command(
            self.access, *args, endpoints=(url,), json=True, timeout=command_timeout
        )
        name = f"etcdctl {args[0]}"
        response = json_fields.parse_json(self.run(action, argv), name)
        return json_fields.require_object(response, f"The output of {name}")

    def list_members(self, url: str) -> MemberList:
        """Return the member list as the member at ``url`` knows it."""
        argv = commands.make_member_list_command(self.access, [url])
        return etcdctl_output.parse_member_list(self.run(f"get the member list from {url}", argv))

    def list_alarms(self, url: str) -> tuple[MemberAlarm, ...]:
        """Return the alarms of the whole cluster."""
        argv = commands.make_alarm_list_command(self.access, [url])
        return etcdctl_output.parse_alarm_list(self.run(f"get the alarms from {url}", argv))

    def read_status(self, url: str, *, ignore_exit_code: bool = False) -> EndpointStatus:
        """Return the member's status. With ``ignore_exit_code``, any status that etcdctl printed counts."""
        result = self.run_unchecked(commands.make_endpoint_status_command(self.access, [url]))
        has_answer = bool(result.stdout.strip()) if ignore_exit_code else result.ok
        statuses = etcdctl_output.parse_endpoint_statuses(result.stdout_text()) if has_answer else {}
        if url not in statuses:
            raise EtcdctlFailed(self.runner.host, f"get the status of {url}", result)
        return statuses[url]

    def read_key_hash(self, url: str, revision: int) -> EndpointHash:
        """Return the hash of the member's keys at ``revision``."""
        result = self.run_unchecked(commands.make_endpoint_hashkv_command(self.access, revision, [url]))
        hashes = etcdctl_output.parse_endpoint_hashes(result.stdout_text()) if result.ok else ()
        if not hashes:
            raise EtcdctlFailed(self.runner.host, f"get the key hash of {url}", result)
        return hashes[0]
