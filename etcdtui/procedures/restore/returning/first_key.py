"""Logs in to a host that comes back with an unknown SSH key. Nobody can trust a key while its host is off.

The run pins the first key that it sees, in its own record. Nobody has compared it, so it serves only to read
and move the host's old data, which needs no secret. Everything else waits until the user has trusted it.
"""

from contextlib import suppress
from typing import Final

from etcdtui.errors import EtcdTuiError, HostKeyUnknown
from etcdtui.procedures.engine.procedure import StepContext, WatchReporter
from etcdtui.procedures.restore.decision import ControlPlaneNode
from etcdtui.procedures.restore.off_hosts import get_ssh_runner
from etcdtui.procedures.restore.returning.host_data import REQUEST_TIMEOUT
from etcdtui.procedures.restore.returning.record import name_subject
from etcdtui.remote.runner import Runner, pin_host_key

FIRST_KEYS_ACCEPTED: Final = "accepts_first_keys"  # in ``Gate.accepts``


def pin_first_key(
    context: StepContext, report: WatchReporter, node: ControlPlaneNode, error: EtcdTuiError
) -> bool:
    """Record the key if that is why a login failed, and return whether it was."""
    may_pin = context.get_accepted(FIRST_KEYS_ACCEPTED) and not _get_pinned_key(context, node)
    if not (may_pin and isinstance(error, HostKeyUnknown) and error.is_first_key):
        return False
    report.record(_name_key_subject(node), {"fingerprint": error.fingerprint})
    return True


def _get_pinned_key(context: StepContext, node: ControlPlaneNode) -> str:
    return str(context.get_watched().get(_name_key_subject(node), {}).get("fingerprint", ""))


def get_watch_runner(context: StepContext, node: ControlPlaneNode) -> Runner:
    runner, fingerprint = get_ssh_runner(context, node.host), _get_pinned_key(context, node)
    return pin_host_key(runner, fingerprint) if fingerprint else runner


def answers_with_pinned_key(context: StepContext, node: ControlPlaneNode) -> bool:
    """The view cannot tell, because monitoring does not use that key."""
    with suppress(EtcdTuiError):
        if _get_pinned_key(context, node):
            return get_watch_runner(context, node).run(("true",), timeout=REQUEST_TIMEOUT).ok
    return False


def _name_key_subject(node: ControlPlaneNode) -> str:
    return f"key of {name_subject(node)}"
