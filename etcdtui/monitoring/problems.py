"""Converts errors into the model's problems."""

from __future__ import annotations

from etcdtui import errors
from etcdtui.model.problems import Fault, Problem

_FAULTS: tuple[tuple[type[errors.EtcdTuiError], Fault], ...] = (
    (errors.ConnectionRefused, Fault.REFUSED),
    (errors.TimedOut, Fault.SILENT),
    (errors.Dropped, Fault.DROPPED),
    (errors.KubeletSilent, Fault.KUBELET),
    (errors.PodMissing, Fault.NO_POD),
    (errors.Unreachable, Fault.UNREACHABLE),
    (errors.TlsFailed, Fault.TLS),
    (errors.HostKeyUnknown, Fault.HOST_KEY),
    (errors.HostKeyChanged, Fault.OTHER_HOST),
    (errors.AuthFailed, Fault.LOGIN),
    (errors.Forbidden, Fault.RIGHTS),
    (errors.SudoRefused, Fault.LOGIN),
    (errors.CommandFailed, Fault.NO_TOOLS),
)


def problem_of(error: errors.EtcdTuiError) -> Problem:
    """Return a Problem with the error's text, and the kind of fault that the rules distinguish."""
    fault = next((fault for kind, fault in _FAULTS if isinstance(error, kind)), Fault.ODD)
    return Problem(
        fault,
        error.message,
        error.hint,
        of_asker=isinstance(error, errors.OwnCertificateFailed),
        host_key=error.fingerprint if isinstance(error, errors.HostKeyUnknown) else "",
    )
