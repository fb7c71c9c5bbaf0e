"""Find the error of the socket or of TLS inside the libraries' exceptions."""


def find_root_cause(exc: BaseException) -> BaseException:
    # urllib3 passes a proxy's TLS error as an argument, without chaining it.
    for inner in (exc.__cause__, exc.__context__, *exc.args):
        if isinstance(inner, BaseException):
            return find_root_cause(inner)
    return exc
