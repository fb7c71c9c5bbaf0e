"""Converts errors into the model's problems."""

from etcdtui import errors
from etcdtui.model.sources.failures import Fault, SourceFailure

_FAULT_BY_ERROR_TYPE: tuple[tuple[type[errors.EtcdTuiError], Fault], ...] = (
    (errors.ConnectionRefused, Fault.REFUSED),
    (errors.TimedOut, Fault.SILENT),
    (errors.ConnectionDropped, Fault.DROPPED),
    (errors.KubeletUnreachable, Fault.KUBELET),
    (errors.PodMissing, Fault.NO_POD),
    (errors.Unreachable, Fault.UNREACHABLE),
    (errors.TlsFailed, Fault.TLS),
    (errors.HostKeyUnknown, Fault.HOST_KEY),
    (errors.HostKeyChanged, Fault.HOST_KEY_CHANGED),
    (errors.ClusterMismatch, Fault.OTHER_CLUSTER),
    (errors.AuthFailed, Fault.LOGIN),
    (errors.Forbidden, Fault.PERMISSION),
    (errors.SudoRefused, Fault.LOGIN),
    (errors.CommandFailed, Fault.NO_TOOLS),
)


def make_problem(error: errors.EtcdTuiError) -> SourceFailure:
    """Return a failure with the error's text, and the kind of fault that the rules distinguish."""
    fault = next(
        (fault for error_type, fault in _FAULT_BY_ERROR_TYPE if isinstance(error, error_type)),
        Fault.UNEXPECTED_RESPONSE,
    )
    return SourceFailure(
        fault,
        error.message,
        error.hint,
        caused_by_query_host=isinstance(error, errors.ClientCertificateInvalid),
        host_key=error.fingerprint if isinstance(error, errors.HostKeyUnknown) else "",
        permission=error.permission if isinstance(error, errors.Forbidden) else "",
    )
