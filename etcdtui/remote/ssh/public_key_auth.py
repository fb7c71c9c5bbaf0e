"""SSH login by public key."""

from collections.abc import Callable

import paramiko
from paramiko.agent import AgentKey

from etcdtui.advice_text import Advice
from etcdtui.errors import AuthFailed, HostNotReady, TimedOut
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.keys import KeyRing, build_key_ring, open_agent
from etcdtui.remote.ssh.keywords import list_method_keywords
from etcdtui.remote.ssh.paramiko_internals import LoginExchange
from etcdtui.text import describe_exception, join_with_and, sanitize


class LoginIncomplete(AuthFailed):
    """The host has accepted a key, so the user's name is right."""


def authenticate(transport: paramiko.Transport, target: SshTarget, on_phase: Callable[[str], None]) -> None:
    """Log in. Raises AuthFailed or TimedOut."""
    on_phase("the ssh-agent")
    agent, problem = open_agent(target.agent, target.connect_timeout)
    try:
        ring = build_key_ring(target, agent)
        if problem:
            ring.notes.append(problem)
        _try_keys(LoginExchange(transport, target.user), target, ring, on_phase)
    finally:
        if agent:
            agent.close()


def _try_keys(
    login: LoginExchange, target: SshTarget, ring: KeyRing, on_phase: Callable[[str], None]
) -> None:
    """Offer each key in turn, and sign only with those that the server accepts."""
    tried_keys: list[str] = []
    signing_errors: dict[str, Exception] = {}
    cause: BaseException | None = None
    server_phase = f"{target.name} to accept the login of {target.user}"
    on_phase(server_phase)
    try:
        for name, key in ring.keys:
            if login.authenticated or (
                login.remaining_methods and "publickey" not in login.remaining_methods
            ):
                break
            # After a timeout, the agent's late reply would be taken for the next signature.
            if isinstance(key, AgentKey) and any(
                isinstance(error, OSError) for error in signing_errors.values()
            ):
                continue
            tried_keys.append(name)
            algorithm = login.choose_algorithm(key)
            if not algorithm:
                ring.notes.append(
                    f"{name} needs a SHA-2 signature (PubkeyAcceptedAlgorithms). Use another type of key."
                )
            elif login.offer_key(key, algorithm):
                on_phase(f"you to confirm or touch the key {sanitize(name, 60)}")
                try:
                    signature = login.sign(key, algorithm)
                except (paramiko.SSHException, OSError, ValueError) as exc:
                    signing_errors[name] = exc
                    continue
                finally:
                    on_phase(server_phase)
                try:
                    login.send_signature(key, algorithm, signature)
                except TimeoutError:
                    raise
                except (paramiko.SSHException, EOFError, OSError) as exc:
                    raise _make_not_ready_error(target, login.banner_text) from exc
        if not login.authenticated:
            login.try_without_key()  # the server may not require one, and otherwise names its methods
    except TimeoutError as exc:
        raise TimedOut(
            f"{target.name} does not answer while logging in as {target.user}.",
            f"To wait longer than {login.transport.auth_timeout:g} s, raise ConnectTimeout in ssh_config.",
        ) from exc
    except (paramiko.SSHException, EOFError, OSError) as exc:
        cause = exc
    if login.authenticated:
        return
    if signing_errors:
        name, error = signing_errors.popitem()
        raise LoginIncomplete(
            f"{target.name} accepts {name}, but that key did not sign ({describe_exception(error)}).",
            "Confirm its use or touch the security key when asked. A key that was added with ssh-add -h "
            "must be added again without it.",
        ) from error
    raise _make_auth_error(login, target, ring, tried_keys, cause) from cause


def _make_not_ready_error(target: SshTarget, banner: str) -> HostNotReady:
    """sshd closes the connection if PAM denies the account, as pam_nologin does until the host has booted."""
    text = sanitize(" ".join(banner.split()).strip('"'), 200)  # systemd quotes its own
    quote = f" It says: “{text}”" if text else ""
    return HostNotReady(
        f"{target.name} accepts the key, but does not let {target.user} log in yet.{quote}",
        "It is probably booting. If this lasts, check the boot and that account on its console.",
    )


def _make_auth_error(
    login: LoginExchange, target: SshTarget, ring: KeyRing, tried_keys: list[str], cause: BaseException | None
) -> AuthFailed:
    """Return the error for a refused login, with the keys that were tried and hints on what to fix."""
    methods = sanitize(", ".join(login.remaining_methods), 200)
    keywords = list_method_keywords(login.remaining_methods)
    unsupported = (
        f"etcdtui itself logs in only with keys, not with {join_with_and(keywords)}." if keywords else ""
    )
    if login.is_partly_authenticated:
        return LoginIncomplete(
            f"{target.name} requires more than a key from {target.user}: {methods}.",
            "" if keywords else "Add the other key with IdentityFile or ssh-add.",
        )
    method = f"with {', '.join(tried_keys)}" if tried_keys else "without a key (none is available)"
    detail = f"; it accepts {methods}"
    if cause:
        detail = f"; it closed the connection ({describe_exception(cause, 'no reason given')})"
    hints: list[str] = []
    if ring.encrypted_files:
        hints += [ring.describe_missing_key(name, "is encrypted") for name in ring.encrypted_files]
        if not ring.has_agent:
            hints.append("A scheduled job has no agent, so set its identity to a key without a passphrase.")
    hints += ring.notes
    # sshd disconnects after too many attempts (MaxAuthTries).
    if cause and len(ring.keys) > 1:
        hints.append("Too many keys were offered. Select one with IdentityFile and IdentitiesOnly yes.")
    takes_keys = not login.remaining_methods or "publickey" in login.remaining_methods
    if not hints and takes_keys:
        hints.append(
            f"Check that the key is authorized for {target.user} there, or specify another one "
            "(identity in the configuration, IdentityFile in ssh_config)."
        )
    key_types = [key.get_name() for name, key in ring.keys if name in tried_keys]
    if takes_keys and key_types and all("ed25519" in key_type for key_type in key_types):
        hints.append("A cluster in FIPS mode refuses Ed25519 keys, and needs RSA or ECDSA.")
    if unsupported:
        hints.append(unsupported)
    return AuthFailed(f"{target.name} refused the login of {target.user} {method}{detail}.", Advice(*hints))
