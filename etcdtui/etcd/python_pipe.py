"""A TLS connection to etcd through Python, for images that have no openssl.

It behaves like ``make_openssl_pipe_command``, and its errors contain OpenSSL's own messages.
"""

from collections.abc import Sequence

# Arguments: address, port, certificate, key, CA. Works with Python 3.6 and newer.
# It prints "depth=" to standard error, as openssl does during the handshake.
_SCRIPT = """
import os, select, socket, ssl, sys
address, port, certificate, key, authority = sys.argv[1:]
try:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        context.load_verify_locations(authority)
        context.load_cert_chain(certificate, key)
    except OSError as error:
        sys.exit("could not read certificate or key: %s" % error)
    plain = socket.create_connection((address, int(port)))
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    line = context.wrap_socket(plain, server_hostname=address)
    os.write(2, b"depth=0\\n")
    while True:
        ready = [line] if line.pending() else select.select([0, line], [], [])[0]
        if 0 in ready:
            said = os.read(0, 65536)
            if not said:
                break
            line.sendall(said)
        if line in ready:
            heard = line.recv(65536)
            if not heard:
                break
            while heard:
                heard = heard[os.write(1, heard):]
except OSError as error:
    sys.exit(str(error))
"""


def make_python_pipe_command(
    python: str, address: str, port: int, *, certificate: str, key: str, ca: str, sudo: Sequence[str] = ()
) -> tuple[str, ...]:
    """Build the Python equivalent of ``commands.make_openssl_pipe_command``."""
    host = address.strip("[]")
    return (*sudo, python, "-c", _SCRIPT, host, str(port), certificate, key, ca)
