"""Run one of etcdtui's scripts on a host to read its state. An incomplete answer counts as no answer."""

from collections.abc import Sequence

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import ClusterAccess, StepContext
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script
from etcdtui.text import sanitize

HOSTNAME_TIMEOUT = 20.0  # seconds
_HOSTNAME_COMMAND = ("sh", "-c", load_script("probe/hostname"), "etcdtui-hostname")


def query_host_state(
    cluster: ClusterAccess, host: str, argv: Sequence[str], *, timeout: float
) -> tuple[str, ...] | None:
    return run_state_script(cluster.runner(host), argv, timeout=timeout)


def run_state_script(runner: Runner, argv: Sequence[str], *, timeout: float) -> tuple[str, ...] | None:
    """Run a script and return its output lines between those of common/begin.sh and common/end.sh.

    Return None if the output is incomplete. Raises Unreachable and its subclasses.
    """
    result = runner.run(tuple(argv), timeout=timeout)
    lines = result.stdout_text().splitlines()
    match lines:
        case ["state", *body, "end"] if result.ok:
            return tuple(body)
    return None


def describe_unreadable_host(host: str) -> str:
    """Return the message for an incomplete answer."""
    return f"The files on {host} could not be read (check sudo and the shell there)."


@deferred
def check_host_identity(context: StepContext, host: str, node: str, alias: str) -> CheckResult:
    """Check that the machine that answers as ``host`` has the host name ``node`` or ``alias``."""
    lines = query_host_state(context, host, _HOSTNAME_COMMAND, timeout=HOSTNAME_TIMEOUT)
    if not lines:
        return CheckResult(False, f"{host} did not report its name. Try again.", code=Refusal.STALE_DATA)
    hostname = lines[0]
    if is_same_host(hostname, node) or is_same_host(hostname, alias):
        return CheckResult(True, f"{host} is {node}.")
    return CheckResult(
        False,
        f"The host that answers as {host} is named {sanitize(hostname, 100)}, not {node}, so it is left "
        "unchanged. Correct its address or its host name, then try again.",
        code=Refusal.OTHER_HOST,
    )
