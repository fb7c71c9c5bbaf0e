"""Run the login program of a kubeconfig (``users[].user.exec``) without a terminal and with a timeout.

The Kubernetes library would give the program our keyboard and screen, and wait for it forever.
"""

import base64
import io
import json
import os
import signal
import subprocess
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from yaml import YAMLError

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.config.kubeconfig import parse_boolean
from etcdtui.config.kubeconfig_yaml import parse_first_document
from etcdtui.config.text_files import decode_text, read_bytes
from etcdtui.errors import AuthFailed
from etcdtui.guidance.current_hints import choose_wording
from etcdtui.text import sanitize

LOGIN_TIMEOUT = 20.0  # seconds
_STDERR_TIMEOUT = 2.0
_MAX_STDERR_BYTES = 65536
_CLUSTER_INFO_KEYS = (
    "server",
    "tls-server-name",
    "insecure-skip-tls-verify",
    "proxy-url",
    "disable-compression",
)


@dataclass(frozen=True, slots=True)
class Credentials:
    """The result of a login: a token, or a client certificate and its key (PEM). Never display these."""

    token: str = ""
    certificate: str = ""
    key: str = ""
    expires: str = ""  # RFC 3339; empty if unknown


class LoginProgram:
    """Runs login programs, one at a time. ``close`` may be called from any thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._closed = False

    def run(
        self,
        exec_config: Mapping[str, Any],
        cluster: Mapping[str, Any],
        kubeconfig_dir: str = "",
        timeout: float = LOGIN_TIMEOUT,
    ) -> Credentials:
        """Run the program of ``exec_config``, the exec section of a kubeconfig in ``kubeconfig_dir``.

        ``cluster`` is passed to programs that request it. Raises AuthFailed if the program fails, returns
        nothing usable, or does not finish within ``timeout`` seconds.
        """
        argv, version, environment = _parse_exec_config(exec_config)
        if "/" in argv[0]:  # as in kubectl, only the program itself is relative to the kubeconfig
            argv[0] = os.path.join(kubeconfig_dir, argv[0])
        info: dict[str, Any] = {
            "apiVersion": version,
            "kind": "ExecCredential",
            "spec": {"interactive": False},
        }
        if parse_boolean(exec_config.get("provideClusterInfo")):
            info["spec"]["cluster"] = _make_cluster_info(cluster)
        name = sanitize(os.path.basename(argv[0]), 60)
        environment["KUBERNETES_EXEC_INFO"] = json.dumps(info)
        install_hint = sanitize(" ".join(str(exec_config.get("installHint") or "").split()), 400)
        out = self._run_process(argv, name, environment, install_hint, timeout)
        return _parse_credentials(out, name, version)

    def close(self) -> None:
        """Kill the running program and refuse to start another."""
        with self._lock:
            self._closed = True
            if self._process is not None:
                _kill_process_group(self._process)

    def _run_process(
        self,
        argv: Sequence[str],
        name: str,
        environment: Mapping[str, str],
        install_hint: str,
        timeout: float,
    ) -> bytes:
        """Run the login program and return its output. Raises AuthFailed if it fails or times out."""
        with self._lock:
            if self._closed:
                raise AuthFailed(f"The login program {name} was not started: etcdtui is exiting.")
            try:
                # In its own session the program has no terminal, so it can neither read our keystrokes
                # nor write to the screen.
                process = self._process = subprocess.Popen(
                    argv,
                    stdin=subprocess.DEVNULL,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.PIPE,
                    env={**os.environ, **environment},
                    start_new_session=True,
                )
            except (OSError, ValueError) as exc:
                reason = exc.strerror if isinstance(exc, OSError) and exc.strerror else str(exc)
                raise AuthFailed(
                    f"The login program {name} of the kubeconfig cannot be started: {reason}.",
                    Advice("Is it installed, and on the PATH?", install_hint),
                ) from exc
        # Standard error is read apart, because an agent that the program has started may keep it open.
        stderr_tail = bytearray()
        stderr_reader = threading.Thread(
            target=_read_tail, args=(process.stderr, stderr_tail), name="login program", daemon=True
        )
        process.stderr = None
        stderr_reader.start()
        try:
            out, _ = process.communicate(timeout=timeout)
        except subprocess.TimeoutExpired as exc:
            raise AuthFailed(
                f"The login program {name} did not finish within {timeout:g} s.", _format_login_hint()
            ) from exc
        finally:
            with self._lock:
                self._process = None
                _kill_process_group(process)  # its leftover children are killed too
            process.wait()
            if process.stdout is not None:
                process.stdout.close()
        if process.returncode != 0:
            stderr_reader.join(_STDERR_TIMEOUT)
            stderr = sanitize(stderr_tail.decode("utf-8", "replace").strip(), 300).rstrip(".")
            raise AuthFailed(
                f"The login program {name} failed with exit code {process.returncode}: "
                f"{stderr or 'no error message'}.",
                _format_login_hint(),
            )
        return out


def _read_tail(stream: io.BufferedReader, tail: bytearray) -> None:
    with stream:
        while block := stream.read1():
            tail[:] = (tail + block)[-_MAX_STDERR_BYTES:]


def _kill_process_group(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)


def _parse_exec_config(exec_config: Mapping[str, Any]) -> tuple[list[str], str, dict[str, str]]:
    """Return the command, protocol version and environment. Raises ValueError if they are unusable."""
    command, version = exec_config.get("command"), exec_config.get("apiVersion")
    if not (isinstance(command, str) and command and isinstance(version, str) and version):
        raise ValueError("its exec section is missing command or apiVersion")
    if exec_config.get("interactiveMode") == "Always":
        raise AuthFailed(
            "The login program of the kubeconfig requires a terminal (interactiveMode).", _format_login_hint()
        )
    args = [str(arg or "") for arg in exec_config.get("args") or ()]
    environment = {str(pair["name"]): str(pair.get("value") or "") for pair in exec_config.get("env") or ()}
    return [os.path.expanduser(command), *args], version, environment


def _make_cluster_info(cluster: Mapping[str, Any]) -> dict[str, Any]:
    """Return what kubectl tells a login program about the cluster. Raises OSError."""
    info = {key: cluster[key] for key in _CLUSTER_INFO_KEYS if cluster.get(key)}
    if data := cluster.get("certificate-authority-data"):
        info["certificate-authority-data"] = "".join(data.split())
    elif file := cluster.get("certificate-authority"):
        info["certificate-authority-data"] = base64.b64encode(read_bytes(Path(file))).decode()
    info["config"] = None
    for extension in cluster.get("extensions") or ():
        if extension.get("name") == "client.authentication.k8s.io/exec":
            info["config"] = extension.get("extension")
    return info


def _parse_output(output: bytes) -> Any:
    """Parse JSON, or else YAML, which kubectl accepts too. Return None if it is neither."""
    with suppress(ValueError, RecursionError):
        return json.loads(output)
    with suppress(ValueError, YAMLError):
        return parse_first_document(decode_text(output))
    return None


def _parse_credentials(output: bytes, name: str, version: str) -> Credentials:
    """Parse the ExecCredential that the login program printed. Raises AuthFailed if it is unusable."""
    # The output contains secrets, so no message quotes it.
    response = _parse_output(output)
    if not isinstance(response, dict):
        raise AuthFailed(
            f"The login program {name} returned output that is not JSON or YAML with credentials.",
            _format_login_hint(),
        )
    status = response.get("status")
    if not isinstance(status, dict):
        raise AuthFailed(f"The login program {name} returned no credentials.", _format_login_hint())
    if response.get("apiVersion") != version:
        raise AuthFailed(
            f"The login program {name} returned a different apiVersion than the kubeconfig's ({version}).",
            "Correct apiVersion in the exec section of the kubeconfig.",
        )

    def get_text(key: str) -> str:
        value = status.get(key)
        return value if isinstance(value, str) else ""

    credentials = Credentials(
        token=get_text("token"),
        certificate=get_text("clientCertificateData"),
        key=get_text("clientKeyData"),
        expires=get_text("expirationTimestamp"),
    )
    if not credentials.token and not (credentials.certificate and credentials.key):
        raise AuthFailed(
            f"The login program {name} returned neither a token nor a certificate.", _format_login_hint()
        )
    return credentials


def _format_login_hint() -> str:
    return Advice(
        f"Run it by hand, then {choose_wording('press r or ', '')}start again. For instance:",
        ShellCommand("oc login"),
    )
