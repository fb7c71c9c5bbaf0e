"""Find the error of the socket or of TLS inside the libraries' exceptions."""

from etcdtui.errors import EtcdTuiError


def find_root_cause(exc: BaseException) -> BaseException:
    # An error of etcdtui that was being handled belongs to an earlier request.
    context = None if isinstance(exc.__context__, EtcdTuiError) else exc.__context__
    # urllib3 passes a proxy's TLS error as an argument, without chaining it.
    for inner in (exc.__cause__, context, *exc.args):
        if isinstance(inner, BaseException):
            return find_root_cause(inner)
    return exc
